"""The commands ``wp``, ``drush``, ``sql``, ``ssh``, ``logs``, ``traffic`` and ``points``, which need no pyinfra run."""

import json
import signal
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Any

import click

from webha.cli import exit_codes, options, tasks
from webha.console import logs, ssh, tools, traffic
from webha.console.cluster import Cluster, load_cluster
from webha_node.monitor.logs import KINDS
from webha_node.protocol import ReadLogs, ReadTraffic
from webha_node.system import hints, task_commands
lazy from webha.console.points import format_restore_points

_PASS_ARGUMENTS = {"ignore_unknown_options": True, "allow_interspersed_args": False, "help_option_names": ["--help"]}
_WORDS = click.Argument(["words"], metavar="[ARGUMENT]...", nargs=-1, type=click.UNPROCESSED)
_TOOL_HELP = """

The arguments, the streams and the exit code are the program's own. Put --site, --data and --inventory first."""


def _run(
    work: Callable[[Cluster], int], inventory: str, data: tuple[str, ...], fallback: Callable[[], None] | None = None
) -> None:
    """Exit with the code that ``work`` returns. ``fallback`` runs instead if the nodes do not support it."""
    tasks.require_inventory(inventory)
    hints.set_inventory(inventory)
    interrupt_handler = signal.signal(signal.SIGINT, signal.SIG_DFL)  # end as the local program would
    try:
        sys.exit(work(load_cluster(inventory, data)))
    except ssh.ConsoleError as error:
        if fallback and isinstance(error, ssh.UnsupportedNodeError):
            return fallback()
        kind = tasks.FolderError if isinstance(error, ssh.InvalidSetupError) else click.ClickException
        raise kind(str(error)) from error
    finally:
        signal.signal(signal.SIGINT, interrupt_handler)


def _run_tool(name: str, words: tuple[str, ...], site: str | None, **values: Any) -> None:
    _run(partial(tools.run_tool, words=(name, *words), site_name=site), **values)


def _run_drush(words: tuple[str, ...], yes: bool, verbose: int, site: str | None, **values: Any) -> None:
    """Run Drush. Nodes that only pyinfra can reach get the task instead."""
    words = (*["--yes"] * yes, *([f"-{'v' * verbose}"] if verbose else []), *words)
    fallback = partial(
        tasks.run_task, task_commands.DRUSH_TASK, run=words or ("list",), yes=True, verbose=0, site=site, **values
    )
    _run(partial(tools.run_tool, words=("drush", *words), site_name=site), fallback=fallback, **values)


def _run_shell(words: tuple[str, ...], **values: Any) -> None:
    _run(partial(tools.run_shell, words=words), **values)


def _parse_time(text: str, option: str) -> float:
    try:
        return logs.parse_since(text, time.time())
    except ValueError, OverflowError:
        raise click.BadParameter(
            'expected an age such as 30m, 2h or 7d, or a time such as "2026-11-25 12:00"', param_hint=option
        ) from None


def _show_traffic(since: str | None, until: str, site: str | None, as_json: bool, **values: Any) -> None:
    end = _parse_time(until, "--until")
    start = _parse_time(since, "--since") if since else max(0, end - 3600)
    if start >= end:
        raise click.BadParameter("the period must begin before it ends, which by default is now", param_hint="--since")

    def print_report(cluster: Cluster) -> int:
        request = ReadTraffic(start, end, cluster.select_site(site).site_name if site else "")
        reports = traffic.fetch_reports(cluster, request)
        if as_json:
            click.echo(json.dumps({"since": round(start), "until": round(end), "sites": reports}, indent=1))
        else:
            click.echo(traffic.format_reports(reports, request, has_several_sites=len(cluster.settings.sites) > 1))
        return exit_codes.SUCCESS

    _run(print_report, **values)


def _show_logs(
    kinds: tuple[str, ...], since: str | None, follow: bool, node: tuple[str, ...], site: str | None, **values: Any
) -> None:
    start = _parse_time(since or ("1m" if follow else "1h"), "--since")

    def print_logs(cluster: Cluster) -> int:
        logins = [cluster.get_login(name) for name in dict.fromkeys(node)] or cluster.logins
        request = ReadLogs(kinds, start, follow, cluster.select_site(site).site_name if site else "")
        return exit_codes.SUCCESS if logs.print_logs(logins, request) else exit_codes.FAILED

    _run(print_logs, **values)


def _show_points(site: str | None, as_json: bool, **values: Any) -> None:
    def print_points(cluster: Cluster) -> int:
        click.echo(format_restore_points(cluster, site, as_json=as_json))
        return exit_codes.SUCCESS

    _run(print_points, **values)


def _build_command(
    name: str, callback: Callable[..., None], description: str, example: str, *parameters: click.Parameter
) -> click.Command:
    return click.Command(
        name,
        callback=callback,
        params=[*parameters, options.build_data_option(), options.build_inventory_option()],
        help=description,
        short_help=description.partition("\n")[0],
        epilog=f"\b\nExample:  webha {name} {example}",
        context_settings=_PASS_ARGUMENTS if _WORDS in parameters else {},
    )


def _build_site_option(description: str = "The site; needed with several live sites.") -> click.Option:
    return click.Option(["--site"], metavar="NAME", help=description)


def _build_tool_command(name: str, summary: str, example: str) -> click.Command:
    return _build_command(name, partial(_run_tool, name), summary + _TOOL_HELP, example, _WORDS, _build_site_option())


COMMANDS = (
    _build_command(
        "drush",
        _run_drush,
        f"Run the site's Drush on the active node.{_TOOL_HELP}",
        "cache:rebuild",
        _WORDS,
        _build_site_option(),
        click.Option(["-y", "--yes"], is_flag=True, hidden=True),
        click.Option(["-v", "--verbose"], count=True, hidden=True),
    ),
    _build_tool_command("wp", "Run wp-cli on the active node.", "plugin list"),
    _build_tool_command("sql", "Run the mariadb client on the site's database.", '-e "SHOW TABLES"'),
    _build_command(
        "ssh",
        _run_shell,
        "Open a root shell on a node, or run a command there.\n\n"
        "The first argument may name the node; the default is the active one. The exit code is the command's.",
        "web2 df -h",
        _WORDS,
    ),
    _build_command(
        "logs",
        _show_logs,
        "Show the logs of all nodes, merged by time.\n\nTimes are in this machine's time zone.",
        "php --since 2h",
        _build_site_option("Show only this site's web, php, slow and cron logs."),
        click.Argument(["kinds"], type=click.Choice(KINDS), nargs=-1, required=True),
        click.Option(
            ["--since"], metavar="TIME", help="An age such as 2h, or a time. The default is 1h, or 1m with --follow."
        ),
        click.Option(["-f", "--follow"], is_flag=True, help="Keep showing new entries."),
        click.Option(["--node"], multiple=True, metavar="NAME", help="Show only this node's logs."),
    ),
    _build_command(
        "traffic",
        _show_traffic,
        "Explain a site's traffic, slowness and errors.\n\nThe first line names the likely cause and the next step. "
        "Times are in this machine's time zone.",
        '--since "2026-11-25 06:55" --until "2026-11-25 07:15"',
        _build_site_option("The site. The default is the one with the worst problem."),
        click.Option(
            ["--since"], metavar="TIME", help="An age such as 2h, or a time. The default is 1h before the end."
        ),
        click.Option(["--until"], metavar="TIME", default="0s", help="An age or a time. The default is now."),
        click.Option(["--json", "as_json"], is_flag=True, help="Print JSON; docs/site-slow.md describes the fields."),
    ),
    _build_command(
        "points",
        _show_points,
        "List the restore points.\n\nIt covers all sites in the repository, changes nothing, and needs one node.",
        "--site main",
        _build_site_option("Show only this site's restore points."),
        click.Option(["--json", "as_json"], is_flag=True, help="Print JSON; docs/backup.md describes the fields."),
    ),
)
