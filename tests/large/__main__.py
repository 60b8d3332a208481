"""Measure the commands on large sites. The parts fill, bulk and rates replace the lab by a new cluster."""

import argparse
import sys
from pathlib import Path

from tests.faults.comparison import prepare_checkout, run_benchmark
from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import ROOT
from tests.large import bulk, cluster, routine
from tests.large.cluster import EMPTY, LARGE, SMALL
from tests.large.meter import Figures


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/bench large", description=__doc__)
    parts = parser.add_subparsers(dest="part", required=True)
    fill = parts.add_parser("fill", help="deploy three sites, and fill two of them")
    everyday = parts.add_parser("routine", help="measure the everyday commands on the filled cluster; repeatable")
    scaling = parts.add_parser("bulk", help="measure the commands that write every file, at two sizes")
    rates = parts.add_parser("rates", help="compare an import and a restore with plain writers")
    rates.add_argument("--against", type=Path, metavar="CHECKOUT", help="and with an older checkout")
    for part in (fill, scaling, rates):
        part.add_argument("wordpress", type=Path, help="a folder with WordPress")
        part.add_argument("wp_cli", type=Path, help="wp-cli.phar")
    for part in (fill, everyday, scaling, rates):
        part.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    if arguments.part == "routine" and not cluster.REPOSITORY_DIR.exists():
        parser.error("the lab has no filled cluster: run the part fill first")
    return arguments


def fill_sites() -> Figures:
    empty_cluster = routine.measure_status_and_deploy()
    for site in (EMPTY, SMALL, LARGE):
        cluster.fill_site(site)
    return {"empty cluster": empty_cluster}


def measure_routine() -> Figures:
    cluster.run_webha("deploy")
    results: Figures = {
        site.name: {
            "backup": routine.measure_backups(site),
            "restore of 100 uploads": routine.measure_file_restore(site),
            "drill": routine.measure_command(site, "drill"),
            "full restore": routine.measure_full_restore(site),
        }
        for site in (SMALL, LARGE)
    }
    updates = [{site.name: routine.measure_update(site) for site in (EMPTY, LARGE)} for _ in range(2)]
    return {**results, "updates": updates, "filled cluster": routine.measure_status_and_deploy()}


def compare_rates(older: Path | None) -> Figures:
    results = {"plain writers": cluster.write_uploads(SMALL, SMALL.files)}
    if older:
        results |= bulk.measure_rates(str(older), older)
        cluster.run_webha("deploy")
    return results | bulk.measure_rates()


def main() -> None:
    arguments = parse_arguments()
    older = prepare_checkout(arguments.against) if getattr(arguments, "against", None) else None
    if arguments.part != "routine":
        cluster.boot_bare_nodes()
        cluster.create_folder(arguments.wordpress, arguments.wp_cli)
        cluster.run_webha("deploy", checkout=older or ROOT)
    parts = {
        "fill": fill_sites,
        "routine": measure_routine,
        "bulk": lambda: {str(count): bulk.measure_bulk_commands(count) for count in bulk.SIZES},
        "rates": lambda: compare_rates(older),
    }
    print_result({"machine": describe_machine(), **parts[arguments.part]()}, arguments.json)


if __name__ == "__main__":
    sys.exit(run_benchmark(main))
