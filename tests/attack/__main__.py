"""Run every attack of the catalogue against the deployed lab, once per configuration, and print one JSON object.

``script/bench attack [--docs] [--json FILE] [--only SETTING]``; ``--docs`` updates the table in docs/firewall.md.
"""

import argparse
import sys
import time
from pathlib import Path

from tests.attack.catalogue import ATTACKS
from tests.attack.stranger import connect_intruder
from tests.faults.report import print_result
from tests.lab.nodes import ROOT, converge, on, wait_for_healthy_cluster

SETTINGS = {
    "default": {},
    "firewall = False": {"firewall": "False"},
    "how-to": {
        "firewall": "False",
        "galera_tls": "False",
        "gluster_tls": "False",
        "https": "off",
        "galera_bind_address": "0.0.0.0",  # noqa: S104 (the document's)
    },
}
PAGE = ROOT / "docs" / "firewall.md"
BEGIN, END = "<!-- attacks -->", "<!-- /attacks -->"


def run_attacks(settings: dict[str, str]) -> dict[str, str]:
    """Deploy with the settings and run all attacks. Return what each gained, or "" if it was refused."""
    converge("deploy.py", *(word for name, value in settings.items() for word in ("--data", f"{name}={value}")))
    wait_for_healthy_cluster(300)
    gains = {}
    with connect_intruder():
        for description, attack in ATTACKS.items():
            begin = time.monotonic()
            gains[description] = attack()
            print(
                f"{time.monotonic() - begin:5.1f} s  {description}: {gains[description] or 'refused'}", file=sys.stderr
            )
    return gains


def render_table(results: dict[str, dict[str, str]]) -> str:
    """Return the page's table: a row for each attack, a column for each setting."""
    lines = [f"| tried | {' | '.join(results)} |", "|" + " --- |" * (len(results) + 1)]
    for description in ATTACKS:
        cells = [gains[description].replace("|", "/") for gains in results.values()]
        lines.append(f"| {description} | {' | '.join(f'**{gain}**' if gain else 'refused' for gain in cells)} |")
    return "\n".join(lines)


def main() -> int:
    """Run the benchmark, and return the exit code."""
    parser = argparse.ArgumentParser(prog="script/bench attack")
    parser.add_argument("--docs", action="store_true", help="write the table into docs/firewall.md")
    parser.add_argument("--json", type=Path, help="write the result to this file too")
    parser.add_argument("--only", action="append", choices=tuple(SETTINGS), help="this setting alone; may be repeated")
    arguments = parser.parse_args()
    chosen = {name: SETTINGS[name] for name in arguments.only or SETTINGS}
    try:
        results = {name: run_attacks(settings) for name, settings in chosen.items()}
    finally:
        converge("deploy.py")
    release = on("nodoha", ". /etc/os-release; echo $VERSION_CODENAME")
    result = {
        "suite": release,
        "results": results,
        "ways_in": {name: sum(map(bool, gains.values())) for name, gains in results.items()},
    }
    if arguments.docs:
        text = PAGE.read_text()
        head, _, rest = text.partition(BEGIN)
        PAGE.write_text(f"{head}{BEGIN}\n{render_table(results)}\n{END}{rest.partition(END)[2]}")
    print_result(result, arguments.json)
    return 0


if __name__ == "__main__":
    sys.exit(main())
