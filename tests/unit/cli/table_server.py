"""Run ``webha`` or pyinfra against the table's nodes, each time in a fork of a process that has imported everything.

The protocol is that of ``tests.unit.lock.pyinfra_server``. The words are the fault as JSON, and the command line.
"""

import atexit
import gc
import json
import os
import pkgutil
import sys
import traceback
from importlib import import_module
from pathlib import Path

from webha_node.system.hints import STYLE_VARIABLE, HintStyle, use_style

os.environ["XDG_CACHE_HOME"] = "cache"  # in the cluster's folder; the package reads it when it is imported

from types import SimpleNamespace

from pyinfra.api.inventory import Inventory
from pyinfra_cli.main import main as run_pyinfra

import webha
from tests.unit.cli.table_nodes import Fault, Nodes
from tests.unit.fast_pyinfra import speed_up_pyinfra
from tests.unit.lock.pyinfra_server import serve
from tests.unit.prepared import SECRETS
from tests.unit.stubs import NAMES
from webha.__main__ import main as run_webha
from webha.backup import operations as backup
from webha.cli import runner
from webha.console import ssh
from webha.ground import render
from webha.programs.archive import build_zipapp
from webha.site import cleaning


def run_runner(_program: str, arguments: list[str], environment: dict[str, str]) -> None:
    """Stand in for ``os.execve``, by which ``webha`` starts its runner."""
    sys.argv = arguments[arguments.index(runner.__name__) :]
    with use_style(HintStyle(**json.loads(environment[STYLE_VARIABLE]))):
        runner.main()


def run_command(folder: str, fault: str, program: str, *arguments: str) -> int:
    os.chdir(folder)
    *fields, runs_program = json.loads(fault)
    os.environ.update({} if Fault(*fields).state else SECRETS, HOME=folder, WEBHA_SSH_KEY=str(Path(folder, "key")))
    if {"clean", "tasks/clean.py"} & set(arguments):  # its secrets must be files, and equal in runs that are compared
        for name in ("WEBHA_DRUPAL_DB_PASSWORD", "WEBHA_DRUPAL_HASH_SALT"):
            os.environ.pop(name, None)
        cleaning.token_urlsafe = lambda _: "n" * 43
        cleaning.CleanPlan.get_label = lambda _, site: site.name
    Nodes(Fault(*fields), runs_program).install()
    ssh.shutil = SimpleNamespace(which=lambda _: None)  # only pyinfra reaches these nodes, so drush runs its task
    sys.argv, os.execve = [program, *arguments], run_runner
    try:
        run_webha() if program == "webha" else run_pyinfra()
    except SystemExit as ending:
        return ending.code or 0
    except BaseException:
        traceback.print_exc()
    return 1


if __name__ == "__main__":
    for module in pkgutil.walk_packages(webha.__path__, "webha."):
        import_module(module.name)
    build_zipapp()
    for template in render._environment.list_templates():
        render._environment.get_template(template)
    backup._POLL_SECONDS = 0
    with speed_up_pyinfra():
        Inventory(([], {}))  # finds the connectors once
        Nodes(Fault(), runs_program=False).say(NAMES[0], "")  # reads the captured answers once
        gc.disable()
        request = serve(int(sys.argv[1]), is_concurrent=False)
        exit_code = run_command(request["folder"], *request["words"])
    atexit._run_exitfuncs()
    sys.stdout.flush()
    os._exit(exit_code)  # a third of a short run's time would go into the interpreter's cleanup
