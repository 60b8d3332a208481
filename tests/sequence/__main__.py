"""Run a seeded or a recorded plan on the lab: ``script/bench sequence``."""

import argparse
import json
import shutil
import time
from pathlib import Path

from tests.lab import nodes
from tests.sequence import lab_folder, plan
from tests.sequence.lab_driver import LOG, REPOSITORY_DIR, LabDriver
from tests.sequence.model import LIVE, STAGING
from tests.sequence.outage_steps import OutageSequence
from webha_node.system import behind

PASSED_PAIRS_FILE = lab_folder.FOLDER / "passed-pairs"  # the next plans on this cluster prefer other pairs


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="script/bench sequence", description=__doc__)
    parser.add_argument(
        "--deploy",
        nargs=2,
        type=Path,
        metavar=("WORDPRESS", "WP_CLI_PHAR"),
        help="first replace the lab by a new cluster; WORDPRESS is a folder that includes the plugin redis-cache",
    )
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--commands", type=int, default=40, help="the number of commands that change data")
    parser.add_argument("--off", type=int, default=4, metavar="N", help="the commands for which a node is off")
    parser.add_argument("--on", type=int, default=8, metavar="N", help="the commands between two such outages")
    parser.add_argument("--replay", type=Path, metavar="FILE", help="run a plan that an earlier run printed")
    arguments = parser.parse_args()
    if not arguments.deploy and not (REPOSITORY_DIR.exists() and lab_folder.FOLDER.exists()):
        parser.error("the lab has no cluster of this test: add --deploy")
    return arguments


def deploy_cluster(driver: LabDriver, wordpress: Path, wp_cli: Path) -> None:
    nodes.lab("down")
    nodes.boot_packaged_nodes("trixie")
    shutil.rmtree(REPOSITORY_DIR, ignore_errors=True)
    REPOSITORY_DIR.mkdir()
    lab_folder.create_folder(wordpress, wp_cli)
    driver.run_successfully("deploy")
    driver.repository.use_quick_key()
    driver.run_successfully("copy", LIVE, STAGING)
    keys = [driver.visit(name).key for name in (LIVE, STAGING)]
    assert keys == [lab_folder.SOURCE_KEY, ""], f"only the live site may have the source's key: {keys}"


def list_missing_pairs() -> set[plan.Pair]:
    lines = PASSED_PAIRS_FILE.read_text().splitlines() if PASSED_PAIRS_FILE.exists() else []
    return plan.list_lab_pairs() - {tuple(line.split()) for line in lines}


def run_plan(driver: LabDriver, steps: list[plan.Step]) -> None:
    nodes.wait_after_boot(400)
    is_behind = behind.ID_PREFIX in nodes.on("nodoha", "cibadmin --query --scope constraints")
    if lab_folder.change_settings(further_sites=lab_folder.FURTHER_SITES) or is_behind:  # an earlier plan has failed
        driver.run_successfully("deploy")
    driver.clear_history()
    sequence, passed = OutageSequence(driver), []
    try:
        for step in steps:
            print(f"# {time.strftime('%T')} step {len(passed) + 1} of {len(steps)}: {step}", flush=True)
            sequence.take_step(step)
            passed.append(step)
        sequence.check_health()
    finally:
        with PASSED_PAIRS_FILE.open("a") as file:
            file.writelines(f"{first} {second}\n" for first, second in plan.list_pairs(passed))
        print(f"# {len(plan.list_commands(passed))} commands passed; their output is in {LOG}")


def main() -> None:
    arguments, driver = parse_arguments(), LabDriver()
    if arguments.deploy:
        deploy_cluster(driver, *arguments.deploy)
    for name in nodes.ADDRESSES:
        nodes.lab("boot", name)
    nodes.use_own_disks()
    if arguments.replay:
        steps = plan.parse_plan(arguments.replay.read_text())
    else:
        steps = plan.build_plan(arguments.seed, list_missing_pairs(), ("kill", "power-cut"), arguments.commands)
        steps = plan.add_outages(plan.add_folder_switches(steps), arguments.off, arguments.on)
    print("# The plan. To repeat it, save these lines for --replay.", *steps, sep="\n", flush=True)
    run_plan(driver, steps)
    print(json.dumps({"commands": len(plan.list_commands(steps)), "missing_pairs": sorted(list_missing_pairs())}))


if __name__ == "__main__":
    main()
