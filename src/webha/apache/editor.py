"""The files with which an editable staging site saves the changes to its code."""

from dataclasses import dataclass

from webha.ground import render
from webha.ground.manifest import EDITOR_UNIT_PREFIX, RUNTIME_DIR, UNIT_DIR, Component, build_program_command
from webha.machine.operations import File
from webha.settings.configured_site import ConfiguredSite
from webha_node.site import layout
from webha_node.site.editing import program, working_copy
from webha_node.site.tools import EDITOR_SCRIPT
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import get_site_path, get_site_root
from webha_node.web.account import Account


@dataclass(frozen=True)
class Editor:
    """The names and paths of a site's editor. Its service is a template, so its units' names cannot have a label."""

    site_name: str

    @property
    def name(self) -> str:
        return f"{EDITOR_UNIT_PREFIX}{self.site_name}"

    @property
    def socket_unit(self) -> str:
        return f"{self.name}.socket"

    @property
    def service_unit(self) -> str:
        return f"{self.name}@.service"

    @property
    def script(self) -> str:
        return f"{Account(self.site_name).config_dir}/{EDITOR_SCRIPT}"

    @property
    def part(self) -> Component:
        root = get_site_root("", self.site_name)
        run_files = (working_copy.CHECKSUMS_FILE, program.CHANGING_FILE, program.LOCK_FILE)
        paths = (layout.get_working_copy_stamp(root), *(get_site_path(path, root) for path in run_files))
        return Component(
            f"editor of the site {self.site_name}",
            files=(self.script, *map(str, paths), str(layout.get_working_copy(root))),
            units=(self.socket_unit,),
            companions=(self.service_unit,),
            stop=f"systemctl stop '{self.name}@*' || :",
        )


def render_editor_files(site: ConfiguredSite, rights: object) -> list[File]:
    """Return the script that runs before an editable site's code, and the units of the program that it calls."""
    editor = Editor(site.name)
    socket = f"{RUNTIME_DIR}/editor@{site.name}.sock"
    script = render.render(
        "wordpress/editor.php.j2",
        local_dir=str(layout.get_local_dir(site.root)),
        working_copy=str(layout.get_working_copy(site.root)),
        stamp=str(layout.get_working_copy_stamp(site.root)),
        document_root=str(get_document_root(site.root)),
        socket=socket,
        unit=editor.name,
    )
    service = render.render(
        "apache/editor.service.j2",
        site=site,
        name=editor.name,
        command=build_program_command("editor"),
        variables=f"{program.SITE_VARIABLE}={site.name} {program.KEEP_VARIABLE}={site.releases_to_keep}",
        rights=rights,
        docroot=site.root,
    )
    return [
        File(editor.script, script),
        File(f"{UNIT_DIR}/{editor.service_unit}", service),
        File(f"{UNIT_DIR}/{editor.socket_unit}", render.render("apache/editor.socket.j2", site=site, socket=socket)),
    ]
