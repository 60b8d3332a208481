"""The node program behind ``webha wp``, ``drush`` and ``sql``. It passes on the tool's streams and exit code."""

import json
import os
import re
import signal
import subprocess
import sys
import termios
import threading
import time
from contextlib import suppress
from pathlib import Path

from webha_node.protocol import RunTool
from webha_node.site import layout, tools
from webha_node.site.model import Site, select_site
from webha_node.system.hangup import call_on_hangup
from webha_node.system.refusal import ChangeError, exit_with_error
from webha_node.system.vip import is_vip_local

Values = Site
_GRACE_SECONDS = 5.0  # between the interrupt and the kill of a tool whose caller is gone
_KEY_PAUSE_SECONDS = 0.1
_EXIT_SIGNAL_BASE = 128  # as in a shell; ssh would report 255 for any signal


def main(first_site: Site) -> None:
    """Run the tool that the request names."""
    has_terminal = os.isatty(0)
    try:
        path = Path(os.environ.get(RunTool.VARIABLE, ""))
        request = RunTool(**json.loads(path.read_text()))
        path.unlink()
        site = select_site(first_site, request.site)
        release = layout.get_current_release(Path(site.root))
        command = tools.build_command(site, release, request.words, request.url, request.wp_cli, may_edit=True)
        stdin = _relay_input_through_terminal() if request.prompts else None
        signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C is for the tool
        os.umask(0o022)
        process = subprocess.Popen(
            command.argv, cwd=command.cwd, env=command.env, stdin=stdin, start_new_session=not has_terminal
        )
    except (ChangeError, layout.LayoutError, OSError) as error:
        exit_with_error(error)

    def stop_tool() -> None:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGINT)
            time.sleep(_GRACE_SECONDS)
            os.killpg(process.pid, signal.SIGKILL)

    if not has_terminal:
        call_on_hangup(stop_tool)
    status = _wait_while_active(process, first_site.vip, has_own_group=not has_terminal)
    if status in (-signal.SIGTERM, -signal.SIGKILL) and not is_vip_local(first_site.vip):
        print(
            f"{request.words[0]} was stopped, because another node became active. "
            "Check what it has done so far, and run it again.",
            file=sys.stderr,
        )
    sys.exit(status if status >= 0 else _EXIT_SIGNAL_BASE - status)


def _wait_while_active(process: "subprocess.Popen[bytes]", vip: str, *, has_own_group: bool) -> int:
    """Return the tool's status. End it if this node becomes passive, where it would read old rows and cached values."""
    was_active = is_vip_local(vip)
    while not was_active or is_vip_local(vip):
        with suppress(subprocess.TimeoutExpired):
            return process.wait(0.25)
    with suppress(ProcessLookupError):
        (os.killpg if has_own_group else os.kill)(process.pid, signal.SIGKILL)
    return process.wait()


def _relay_input_through_terminal() -> int:
    """Return a terminal that gets this process's input. Without one, Drush answers its own questions with yes."""
    master, terminal = os.openpty()
    modes = termios.tcgetattr(terminal)
    modes[3] &= ~termios.ECHO  # the local modes; the caller's terminal echoes
    termios.tcsetattr(terminal, termios.TCSANOW, modes)

    def relay() -> None:
        while typed := os.read(0, 4096):
            # The caller's terminal sends whole lines, but Drush takes whatever it reads at once for a single key.
            for keys in filter(None, re.split(rb"(\n)", typed)):
                os.write(master, keys)
                time.sleep(_KEY_PAUSE_SECONDS)
        os.write(master, b"\x04")  # end of file

    threading.Thread(target=relay, daemon=True).start()
    return terminal
