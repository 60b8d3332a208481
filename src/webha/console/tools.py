"""Run wp-cli, Drush, the database client or a shell on the active node."""

import base64
import os
import re
import secrets
import shlex
from collections.abc import Sequence
from pathlib import Path

import click

from webha.console import ssh
from webha.console.cluster import Cluster
from webha.formats.errors import ReleaseError
from webha.ground.manifest import RUNTIME_DIR, build_program_command
from webha.settings.schema import Settings
from webha_node.protocol import RunTool
from webha_node.system.hints import build_style_assignment
lazy from webha.site import wp_cli

_CODE_CHANGE = re.compile(r"wp (language )?(plugin|theme|core) (install|update|upgrade|delete|uninstall|download)\b")


def run_tool(cluster: Cluster, words: Sequence[str], site_name: str | None = None) -> int:
    """Run ``wp``, ``drush`` or ``sql`` with its arguments, and return its exit code. Raises ConsoleError."""
    settings = cluster.select_site(site_name)
    site = settings.site
    tests: dict[str, str] = {}
    if words[0] == "wp":
        if site.app.family != "wordpress":
            raise ssh.InvalidSetupError(f"wp-cli is for WordPress, but this site is {site.app.title}")
        tests["wp"] = wp_cli.build_presence_test(site.root, settings.wp_cli_checksum)
    # The request travels in a file, because sudo logs command lines and the arguments may hold a password.
    path = f"{RUNTIME_DIR}/console-{secrets.token_hex(8)}.json"
    prompts = os.isatty(0) and not ssh.has_terminal()
    request = RunTool(words, site.url, wp_cli.get_node_path(settings.wp_cli_checksum), prompts, site=site.further_name)
    tests["request"] = f"(umask 077; cat > {path})"
    node, passed = ssh.find_active_node(cluster.logins, settings.active_address, tests, request.encode().encode())
    if "request" not in passed:
        raise ssh.ConsoleError(f"{node.name} cannot write to {RUNTIME_DIR}: check df /run there")
    if passed != tests.keys():
        try:
            phar = wp_cli.fetch_phar(settings.wp_cli_phar, settings.wp_cli_checksum)
        except ReleaseError as error:
            raise ssh.ConsoleError(str(error)) from error
        _send_wp_cli(node, wp_cli.build_install_script(settings.wp_cli_checksum), phar)
    variables = f"{build_style_assignment()} {RunTool.VARIABLE}={path}"
    status = ssh.run_attached(node, f"{variables} exec {build_program_command(RunTool.program)}")
    if status == 1 and not site.is_editable and is_code_change(words):
        click.echo(_describe_read_only_code(settings), err=True)
    return status


def is_code_change(words: Sequence[str]) -> bool:
    """Return True for a command of wp-cli that writes to the site's code."""
    return _CODE_CHANGE.match(" ".join(word for word in words if not word.startswith("-"))) is not None


def _describe_read_only_code(settings: Settings) -> str:
    site = settings.site
    editable = next((other.name for other in settings.sites if other.is_editable and other.staging_of == site.name), "")
    staging = f" Or run this with --site {editable}, and then webha promote {editable} {site.name}." if editable else ""
    return (
        f"wp-cli cannot change this site's code, which is read-only. Use webha patch, or change site_source and run "
        f"webha update (docs/plugins.md).{staging}"
    )


def _send_wp_cli(node: ssh.Login, script: str, phar: Path) -> None:
    process = ssh.start(node, script, base64.encodebytes(phar.read_bytes()))
    errors = process.communicate()[1].decode(errors="replace")
    if process.returncode:
        raise ssh.ConsoleError(f"wp-cli could not be installed on {node.name}: {ssh.get_last_line(errors)}")


def run_shell(cluster: Cluster, words: Sequence[str]) -> int:
    """Open a root shell, or run a command as ssh does. The first word may name the node. Raises ConsoleError."""
    if words and words[0] in (login.name for login in cluster.logins):
        node, words = cluster.get_login(words[0]), words[1:]
    else:
        node, _ = ssh.find_active_node(cluster.logins, cluster.settings.active_address, {})
    words = words[1:] if words[:1] == ("--",) else words
    # One word is a command line for the node's shell. Several words are a program and its unchanged arguments.
    return ssh.run_attached(node, None if not words else words[0] if len(words) == 1 else shlex.join(words))
