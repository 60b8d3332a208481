"""Hand an editable site's changes to the control machine, which ships them to the live site."""

import json
import os
import subprocess
from pathlib import Path

from webha_node.site import components, layout
from webha_node.site.application import Application
from webha_node.site.editing import record
from webha_node.site.model import Site, select_site
from webha_node.site.updates import downloads
from webha_node.system.refusal import ChangeError
from webha_node.values import load_values


def pack_edits(application: Application, live: str, with_code: bool = False) -> None:
    """Print the folder that has the changed components, their description, and the list of the live site's files."""
    live_application, root = _select_application(live), application.root
    release = layout.get_current_release(root) or ""
    live_release = layout.get_current_release(live_application.root) or ""
    live_files = record.read_components(live_application.root, live_release)
    edits, staged = record.read_edits(root, release), record.read_components(root, release)

    def collect(folder: Path) -> None:
        result = {
            "live_release": live_release,
            "differing": list(filter(None, components.list_differences(staged, live_files))),
            "docroot": record.find_docroot(root, release),
            "edits": edits,
            "active": [_list_active_extensions(site) for site in (application, live_application)],
        }
        with downloads.create_private_file(folder / downloads.RESULT_FILE) as file:
            file.write(json.dumps(result).encode())
        paths = "\0".join(path for name in edits for path in staged.get(name, ()))
        command = ("tar", "-c", "-I", "gzip -1", "--hard-dereference", "-C", layout.get_release_dir(root, release))
        with downloads.create_private_file(folder / downloads.PACKAGES_FILE) as file:
            process = subprocess.run(
                (*command, "--null", "-T", "-"),
                input=os.fsencode(paths),
                stdout=file,
                stderr=subprocess.PIPE,
                check=False,
            )
        if process.returncode:
            raise ChangeError(f"the changes could not be packed: {process.stderr.decode(errors='replace').strip()}")

    downloads.pack_for_control_machine(live_application.root, collect, with_code)


def forget_promoted(application: Application, live: str) -> None:
    record.forget_promoted(application.root, _select_application(live).root)


def _select_application(name: str) -> Application:
    return Application(select_site(load_values(Site, "site"), name))


def _list_active_extensions(application: Application) -> object:
    """Return the site's own answer, or None if its code or its database does not work."""
    try:
        return application.list_active_extensions(layout.get_current_release(application.root) or "")
    except ChangeError:
        return None
