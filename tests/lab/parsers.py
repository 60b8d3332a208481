"""Runs on a node: checks rendered files with the programs that read them. Each test case is a directory.

``parsers.py FOLDER`` prints JSON with the errors by case and file, and the values that PHP and MariaDB read.
"""

import json
import shutil
import subprocess
import sys
from pathlib import Path

INI = (
    "$read = parse_ini_file($argv[1], false, INI_SCANNER_NORMAL); echo json_encode($read, JSON_THROW_ON_ERROR); "
    "exit($read === false ? 1 : 0);"
)
SETTINGS = (
    "$app_root = '/nowhere'; $site_path = 'x'; include $argv[1]; echo json_encode($settings['trusted_host_patterns'], "
    "JSON_THROW_ON_ERROR);"
)
UNITS = {".service", ".timer", ".mount"}
APACHE = {
    "webha.conf": "sites-available",
    "webha-health.conf": "sites-available",
    "webha-protection.conf": "conf-available",
}


def run_command(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(arguments, capture_output=True, text=True, errors="replace", check=False, timeout=60)


def describe_failure(result: subprocess.CompletedProcess[str]) -> str:
    """Return the exit code and output of a failed command, or an empty string."""
    return f"{result.returncode}: {(result.stderr + result.stdout)[-600:]}" if result.returncode else ""


def check_cib(path: Path) -> str:
    from lxml import etree  # type: ignore[import-not-found]  # noqa: PLC0415 (crmsh brings it to the node)

    try:
        root = etree.parse(str(path)).getroot()
    except etree.XMLSyntaxError as error:
        return str(error)
    schema = etree.RelaxNG(file=f"/usr/share/pacemaker/{root.get('validate-with')}.rng")
    return "" if schema.validate(root) else str(schema.error_log)


def check_apache_config(path: Path) -> str:
    """Test a copy of the node's Apache configuration that has this file in place of the original."""
    server_root = path.parent / "apache2"
    shutil.copytree("/etc/apache2", server_root, symlinks=True)
    shutil.copy(
        server_root / "mods-available/remoteip.load", server_root / "mods-enabled/zz.load"
    )  # for trusted_proxies
    shutil.copy(path, server_root / APACHE[path.name])
    script = f'cd "{server_root}"; . ./envvars; exec apache2 -t -d "{server_root}" -f "{server_root}/apache2.conf"'
    output = describe_failure(run_command("sh", "-c", script))
    shutil.rmtree(server_root)
    return output


def check_file(path: Path) -> str:
    """Return the error of the program that reads this file, or an empty string."""
    name, text = path.name, str(path)
    if name.endswith(".php"):
        return describe_failure(run_command("php", "-n", "-l", text))
    if name == "cib.xml":
        return check_cib(path)
    if name in APACHE:
        return check_apache_config(path)
    command = {
        "firewall.nft": ("nft", "-c", "-f", text),
        "corosync.conf": ("corosync", "-t", "-c", text),
        "agent.sh": ("sh", "-n", text),
        "galera.cnf": ("mariadbd", f"--defaults-file={text}", "--help", "--verbose"),
        "php.ini": ("php", "-n", "-r", INI, text),
        "commands.ini": ("php", "-n", "-r", INI, text),
    }.get(name)
    return describe_failure(run_command(*command)) if command else ""


def check_units(case: Path) -> dict[str, str]:
    """Return systemd's error for each unit. One call checks all, because each call also loads the node's units."""
    names = {entry.name for entry in case.iterdir() if entry.suffix in UNITS}
    output = run_command(
        "systemd-analyze", "verify", "--man=no", *(f"{case}/{name}" for name in sorted(names))
    ).stderr.splitlines()
    # systemd names a unit by its path or its name. Ignore messages about the node's own units.
    lines = [line.removeprefix(f"{case}/").partition(":") for line in output]
    return {name: text for name, _, text in lines if name in names}


def read_values(case: Path) -> dict[str, object]:
    """Return the values as PHP and MariaDB read them."""
    help_lines = run_command(
        "mariadbd", f"--defaults-file={case}/galera.cnf", "--help", "--verbose"
    ).stdout.splitlines()
    rows = dict(
        line.split(None, 1) for line in help_lines if line.startswith("wsrep-") and len(line.split(None, 1)) > 1
    )
    return {
        "php.ini": json.loads(run_command("php", "-n", "-r", INI, f"{case}/php.ini").stdout or "null"),
        "trusted_hosts": json.loads(
            run_command("php", "-n", "-r", SETTINGS, f"{case}/settings.webha.php").stdout or "null"
        ),
        "galera": [rows.get("wsrep-cluster-name"), rows.get("wsrep-provider-options")],
    }


def main(folder: Path) -> None:
    problems: dict[str, dict[str, str]] = {}
    values: dict[str, dict[str, object]] = {}
    for case in sorted(entry for entry in folder.iterdir() if entry.is_dir()):
        errors = check_units(case) | {
            path.name: check_file(path) for path in sorted(case.iterdir()) if path.suffix not in UNITS
        }
        problems[case.name] = {name: text for name, text in errors.items() if text}
        if not problems[case.name]:
            values[case.name] = read_values(case)
    print(json.dumps({"problems": problems, "values": values}))


main(Path(sys.argv[1]))
