"""Extract the commands from the manual's pages, and run them in a shell as a reader would.

tests/unit/test_manual.py runs them with stand-ins for pyinfra and the network, and tests/lab/test_manual.py runs them
on real nodes.
"""

import gzip
import os
import re
import subprocess
import sys
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from shlex import quote

from tests.lab import standin

ROOT = Path(__file__).parents[1]
PAGES = {  # the pages whose commands are run, each with its sections, or with none for the whole page
    "README.md": (),
    "docs/install.md": (),
    "docs/openstack.md": ("2. Deploy",),
    "docs/command-line.md": ("Run one step",),
    "docs/upgrade-webha.md": (),
    "docs/site-down.md": ("The site is down",),
    "docs/import.md": (),
    "docs/deploy-code.md": (),
    "docs/plugins.md": ("Add a plugin or theme", "Modules and drush"),
    "docs/apache-rules.md": (),
    "docs/export.md": ("Export a site",),
    "docs/applications.md": (),
}
NEEDS_NODES = "pyinfra|webha (deploy|status)"  # the README's commands that connect to the nodes
# A checkout that is on no branch has nothing to pull.
GIT = 'git() { [ "$1" = pull ] || command git "$@"; }'
SKIPPED_COMMANDS = {  # a command's prefix, and why it is not run here
    "script/test ": "it runs this test",
    "composer ": "needs the internet and a real Drupal; the project here is built already",
    "mysqldump ": "needs the site's old server; the dump here is tests/unit/site/mysql8.sql",
}


@dataclass(frozen=True)
class Command:
    """A line of a page's code blocks."""

    page: str
    line: int
    section: str
    text: str

    def __str__(self) -> str:
        return f"{self.page}:{self.line}: {self.text}"

    @property
    def left_out(self) -> str | None:
        """The reason why the command is skipped, or None if it runs."""
        return next((reason for start, reason in SKIPPED_COMMANDS.items() if self.text.startswith(start)), None)


def list_code_blocks(page: str, language: str = "sh") -> list[list[Command]]:
    """Return the page's code blocks in that language, from the sections that ``PAGES`` selects."""
    code_blocks: list[list[Command]] = []
    section, inside = "", None
    for number, line in enumerate((ROOT / page).read_text().splitlines(), 1):
        if line.startswith("```"):
            inside = line[3:] if inside is None else None
            if inside == language:
                code_blocks.append([])
        elif inside == language and line:
            code_blocks[-1].append(Command(page, number, section, line))
        elif inside is None and line.startswith("#"):
            section = line.lstrip("# ")
    return [block for block in code_blocks if not PAGES.get(page) or block[0].section in PAGES[page]]


class Reader:
    """A simulated reader with an empty ``home`` folder. ``shell`` is shell code that runs before the commands."""

    def __init__(self, home: Path, shell: str, environment: Callable[[], Mapping[str, str]], patience: float) -> None:
        self.home, self.clone, self.folder = home, home / "pyinfra-webha", home / "pyinfra-webha/mycluster"
        self.site, self.typed = home / standin.TOP, home / "typed"
        self.seen: set[Command] = set()
        self._shell, self._environment, self._patience = shell, environment, patience
        self._filled = {  # values for the pages' placeholders
            "ADDRESS": str(ROOT),
            "/srv/mysite": str(self.site),
            '"NAME"': '"lab"',
            "--to FOLDER": f"--to {home / 'exported'}",
            "--site-source FOLDER": f"--site-source {home / 'own-code'}",
        }

    def types(self, page: str, section: str, *folders: Path, only: str = "") -> None:
        """Run the section's commands that match ``only``.

        Each code block starts in the next of ``folders``, and any further blocks start in the last one.
        """
        code_blocks = [block for block in list_code_blocks(page) if block[0].section == section]
        assert code_blocks, f"{page} has no commands under {section!r}: tests/manual.py expects some"
        for number, block in enumerate(code_blocks):
            self._types(
                [command for command in block if re.match(only, command.text)], folders[min(number, len(folders) - 1)]
            )

    def _types(self, commands: list[Command], folder: Path) -> None:
        activate = self.clone / ".venv/bin/activate"
        lines = [GIT, self._shell, f"[ ! -f {activate} ] || . {activate}", f"cd {folder}", "TIMEFORMAT='    %0R s'"]
        for step in commands:
            self.seen.add(step)
            if step.left_out:
                lines.append(f"echo {quote(f'--- {step}')}; echo {quote(f'    left out: {step.left_out}')}")
            else:
                answer = "y" if step.text.startswith("webha") else "''"  # pyinfra expects an empty line
                text = re.sub("|".join(self._filled), lambda match: self._filled[match[0]], step.text)
                lines.append(f"echo {quote(f'>>> {step}')}\ntime {{ {text}\n}} <<< {answer} || exit")
        venv_bin = str(Path(sys.prefix) / "bin")
        environment = {name: value for name, value in self._environment().items() if name != "VIRTUAL_ENV"}
        environment["PATH"] = os.pathsep.join(
            entry for entry in environment["PATH"].split(os.pathsep) if entry != venv_bin
        )
        with self.typed.open("a") as out:
            begin = out.tell()
            arguments = ["timeout", str(self._patience), "bash", "-o", "pipefail", "-c", "\n".join(lines)]
            code = subprocess.run(arguments, env=environment, stdout=out, stderr=out, check=False).returncode
        output = self.typed.read_bytes()[begin:].decode(errors="replace")
        print(output)
        cause = f"took longer than {self._patience:.0f} s" if code == 124 else f"exit code {code}"
        command, _, last = output.rpartition(">>> ")[2].partition("\n")
        assert code == 0, f"{last[-2000:]}\n{command}\n{cause}, in {folder}. All that was typed: {self.typed}"

    def builds(self, version: str) -> None:
        """Create that version of a Composer project, with an uploaded file."""
        archive = standin.project(self.home / "project.tar", version)
        subprocess.run(["tar", "-xf", archive, "-C", self.home], check=True)
        (self.site / "web/sites/default/files").mkdir(exist_ok=True)
        (self.site / "web/sites/default/files/a.txt").write_text("an upload")


def follow_readme(reader: Reader) -> None:
    """Follow the README up to the first deploy. These steps need no node."""
    reader.types("README.md", "Try it on one machine", reader.home, only="git clone")
    reader.types("README.md", "Your machines", reader.clone, only=f"(?!{NEEDS_NODES})")


def follow_install_page(reader: Reader) -> None:
    reader.types("docs/install.md", "2. Deploy", reader.folder)
    reader.types("docs/command-line.md", "Run one step", reader.folder)
    reader.types("docs/upgrade-webha.md", "From an older Python", reader.clone)
    reader.types("docs/upgrade-webha.md", "Upgrade this package", reader.clone)


def follow_sites_page(reader: Reader, puts_settings_aside: Callable[[], object]) -> None:
    """Follow the pages about sites on a deployed cluster, starting with the section "You deployed first".

    ``puts_settings_aside`` does what the page requires before an imported site is erased.
    """
    folder = reader.folder
    data = folder / "group_data/all.py"
    before = data.read_text()
    reader.builds("5.0.0")
    dump = (ROOT / "tests/unit/site/mysql8.sql").read_text()
    keyed = dump.replace(
        "`what` varchar(64) DEFAULT NULL", "`what` varchar(64) PRIMARY KEY"
    )  # or the status has a problem
    (folder / "site.sql.gz").write_bytes(gzip.compress(keyed.encode()))
    (folder / "files.tar.gz").symlink_to(reader.home / "files.tar.gz")  # the page: copy it there
    reader.types("docs/import.md", "You deployed first", folder)
    reader.types("docs/import.md", "Bring your site", reader.site, folder)
    reader.builds("5.1.0")
    reader.types("docs/deploy-code.md", "Update the site", folder)
    reader.types("docs/deploy-code.md", "Roll back", folder)
    reader.types("docs/plugins.md", "Modules and drush", folder)
    password, tools = list_code_blocks("docs/apache-rules.md", "apache")
    (folder / "site.conf").write_text("\n".join(rule.text for rule in tools + password))
    reader.types("docs/apache-rules.md", "Add .htaccess and Apache rules", folder)
    reader.types("docs/export.md", "Export a site", folder)
    puts_settings_aside()
    (reader.home / "own-code").mkdir()
    (reader.home / "own-code/index.php").write_text("<?php echo '<title>mine</title>';")
    with zipfile.ZipFile(folder / "plugin.zip", "w") as plugin:
        plugin.writestr("greeting/greeting.php", "<?php\n/* Plugin Name: Greeting */\n")
    wordpress = [("docs/applications.md", "WordPress"), ("docs/plugins.md", "Add a plugin or theme")]
    for sections in (wordpress, [("docs/applications.md", "PHP of your own")]):
        reader.types("docs/import.md", "You deployed first", folder)
        data.write_text(before)
        for page, section in sections:
            reader.types(page, section, folder)
