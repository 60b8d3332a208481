"""Run the PHP script with which an application asks its publishers."""

import json
from pathlib import Path
from typing import Any

from webha_node.site import layout
from webha_node.site.application import Application
from webha_node.site.apps import SCRIPTS_DIR, App
from webha_node.site.code_runner import run_site_code
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError
from webha_node.system.sites import get_site_path
from webha_node.web.account import find_account

RESULT_PREFIX = "@@webha-result "  # plugins may print anything before and after it
_MAX_MESSAGE_CHARS = 600


def get_script_path(app: App) -> str:
    return f"{SCRIPTS_DIR}/{app.family}-publishers.php"


def run_script(application: Application, seconds: float, path: str = "", /, **request: object) -> dict[str, Any]:
    """Run the script, or another one at ``path``, with the current release, as the site's user. Raises ChangeError."""
    root = application.root
    app, served_dir = layout.detect_app_and_served_dir(layout.get_code_dir(root, layout.get_current_release(root)))
    script = get_site_path(path or get_script_path(app), root)
    if not Path(script).exists():
        raise ChangeError(f"{script} is missing: run {TaskHint('deploy')}")
    account = find_account(root)
    command = (*account.run_as, *account.build_php_command(), script)
    text = json.dumps({"root": str(served_dir), "host": application.site.vip, **request})
    process = run_site_code(command, seconds, text)
    try:
        result = dict(json.loads(process.stdout.rpartition(RESULT_PREFIX)[2].partition("\n")[0]))
    except (ValueError, TypeError):
        output = (process.stdout + process.stderr)[-_MAX_MESSAGE_CHARS:]
        result = {"error": f"{app.title} ended with status {process.returncode}: {output}"}
    if "error" in result:
        raise ChangeError(clean_text(result["error"]))
    return result


def clean_text(value: object) -> str:
    """Return one printable line. The site's code, which may be compromised, has chosen the text."""
    return "".join(filter(str.isprintable, " ".join(str(value).split())))[:_MAX_MESSAGE_CHARS]
