"""The three kinds of source that receive updates: a folder, a git repository, and a folder that is yet to be made.

Each builds the new release without touching the owner's files, and stores the updates only once that release runs.
"""

import json
import re
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

from webha.formats.errors import ReleaseError
from webha.ground.cache_dir import CACHE_DIR
from webha.patch.packages import hash_files
from webha.patch.pending import PendingPatch
from webha.patch.tree import SourceTree, is_composer_project, write_replacements
from webha.settings.schema import Settings
from webha.site import differences
from webha.site.source import own_code, wp_content
from webha.site.source.archive import Release
from webha.site.source.git import Checkout, build_environment
from webha_node.site import components
from webha_node.site.file_list import FileList
from webha_node.system.hints import TaskHint

SETTINGS_FILE = Path("group_data/all.py")


def build_composer_refusal() -> ReleaseError:
    return ReleaseError(
        f"Composer manages this site's code: run composer update -W in its project, then {TaskHint('site')}"
    )


class FolderSource:
    """The owner's folder. All methods raise ReleaseError."""

    def __init__(self, folder: Path, data: Settings, running_version: str) -> None:
        self.folder, self.data, self.running_version = folder, data, running_version
        if is_composer_project(folder):
            raise build_composer_refusal()

    def require_deployed(self, running: FileList) -> None:
        """Refuse if the folder differs from the running release, whose files are ``running``."""
        release = own_code.pack_site(self.folder, self.data, self.running_version)
        own, deployed = differences.read_local_code(release).checksums, components.list_checksums(running)
        sides = (differences.omit_shared_files(files, self.data.site) for files in (own, deployed))
        if names := components.list_differences(*sides):
            raise ReleaseError(
                f"{self.folder} differs from the running release, for example in {names[0]}. If that is your change, "
                f"or one that was rolled back and is still wanted, first deploy it with {TaskHint('site')}. Otherwise, "
                f"put the running code back into the folder: {TaskHint('export', to='FOLDER')} downloads it"
            )

    def build_release(self, patch: PendingPatch) -> Release:
        tree = SourceTree.locate(self.folder)
        if not patch.release:
            paths = list(tree.map_replacements(patch.packages, patch.folder))
            _require_committed(tree.root, paths)
            patch.checksums = {str(path): hash_files(path) for path in paths}
        copy = tree.copy_to(wp_content.create_scratch_folder() / "site")
        write_replacements(copy.map_replacements(patch.packages, patch.folder))
        return own_code.pack_site(copy.root, self.data, self.running_version)

    def store(self, patch: PendingPatch) -> str:
        """Write the updates into the source, and return a note for the owner."""
        replacements = SourceTree.locate(self.folder).map_replacements(patch.packages, patch.folder)
        for path, new in replacements.items():
            if hash_files(path) not in ({}, patch.checksums.get(str(path)), hash_files(new)):
                raise ReleaseError(
                    f"the site has the updates, but {path} was edited meanwhile: move it out of site_source, and run "
                    "this again"
                )
        write_replacements(replacements)
        return f"the updates are also in {self.folder}"


def _require_committed(root: Path, paths: list[Path]) -> None:
    def run_git(*arguments: str) -> str:
        command = ["git", "-C", str(root), *arguments, "--", *(str(path.relative_to(root)) for path in paths)]
        process = subprocess.run(command, env=build_environment(), capture_output=True, check=False)  # noqa: S603 (no shell)
        return process.stdout.decode(errors="replace")

    if shutil.which("git") and run_git("ls-files") and (changes := run_git("status", "--porcelain")):
        raise ReleaseError(
            f"the update would replace {changes.splitlines()[0][3:]}, which is not committed: commit it first"
        )


class NewSource(FolderSource):
    """The running code, which becomes the source of a site that had none or only an archive."""

    def __init__(self, patch: PendingPatch, data: Settings, running_version: str) -> None:
        super().__init__(patch.folder / "code", data, running_version)
        self.target = Path("-".join(filter(None, ("site", data.site.further_name))))
        if self.target.exists() and not patch.release:
            raise ReleaseError(
                f"{self.target} exists, but site_source does not name it: set that, or rename the folder"
            )

    def store(self, patch: PendingPatch) -> str:
        super().store(patch)
        if self.target.exists() and hash_files(self.target) != hash_files(self.folder):
            raise ReleaseError(f"the site has the updates, but {self.target} exists: rename it, and run this again")
        write_replacements({self.target: self.folder})
        name = self.data.site.further_name
        variable = f'further_sites["{name}"]["{{}}"]' if name else "{}"
        lines = [f"{variable.format('site_source')} = {json.dumps(str(self.target))}"]
        if self.data.site.release.checksum:
            lines.append(f"{variable.format('site_checksum')} = None")
        text = SETTINGS_FILE.read_text(encoding="utf-8-sig") if SETTINGS_FILE.exists() else ""
        if not text or (name and not re.search(rf"""(?ms)^further_sites\b.*["']{name}["']""", text)):
            return f"the site's code is now in the folder {self.target}. Add this to your settings: {'; '.join(lines)}"
        with SETTINGS_FILE.open("a", encoding="utf-8") as file:
            file.write("\n".join(["", *lines, ""]))
        return (
            f"the site's code is now in the folder {self.target}, which {SETTINGS_FILE} names as site_source. Keep it"
        )


class GitSource(FolderSource):
    """The owner's repository. The updates become a commit on top of the running one."""

    def __init__(self, data: Settings, running_version: str, running_release: str) -> None:
        self.checkout = Checkout(data.site.source or "", CACHE_DIR)
        origin = own_code.fetch_origin(self.checkout, data)
        match = re.match(r"git-([0-9a-f]+)-", running_release)
        commit = self.checkout.find_commit(match[1]) if match else ""
        if not commit:
            raise ReleaseError(
                f"the site runs {running_release}, which is no commit of {origin.repository}: push that commit, or "
                f"run {TaskHint('site')}"
            )
        self.origin = replace(origin, commit=commit)
        folder = self.checkout.build(replace(self.origin, build=""))
        super().__init__(own_code.locate_site_folder(folder, data.site), data, running_version)

    def require_deployed(self, running: FileList) -> None:
        """Do nothing, because the checkout has the running commit."""

    def build_release(self, patch: PendingPatch) -> Release:
        if not patch.commit:
            git = self.checkout.run_git
            replacements = SourceTree.locate(self.folder).map_replacements(patch.packages, patch.folder)
            paths = [str(path) for path, new in replacements.items() if path.exists() or new.exists()]
            write_replacements(replacements)
            options = ["--pathspec-from-file=-", "--pathspec-file-nul"]
            git("--literal-pathspecs", "add", "--force", "--all", *options, text="\0".join(paths))
            options = []
            if not git("config", "--default=", "user.email"):
                options = ["-c", "user.name=webha patch", "-c", "user.email=webha@localhost"]
            message = "\n".join(["Update WordPress and its extensions", "", *map(str, patch.packages)])
            patch.commit = git(*options, "commit-tree", git("write-tree"), "-p", "HEAD", "-m", message)
            git("update-ref", f"refs/heads/{_name_branch(patch)}", patch.commit)
        origin = replace(self.origin, commit=patch.commit)
        return own_code.build_commit(self.checkout, origin, self.data, self.running_version)

    def store(self, patch: PendingPatch) -> str:
        """Put the commit on a new branch of a clone in the cluster's folder. Nothing else in that clone changes."""
        git, branch, clone = (
            self.checkout.run_git,
            _name_branch(patch),
            Path(f"updates-{self.data.site_name}").absolute(),
        )
        if not (clone / ".git").exists():
            git("clone", "--quiet", "--single-branch", "--branch", branch, ".", str(clone), advice=f"rename {clone}")
            git("-C", str(clone), "remote", "remove", "origin")
            git("-C", str(clone), "remote", "add", "origin", self.checkout.url)
        git("-C", str(clone), "fetch", "--quiet", "--update-head-ok", str(self.checkout.path), f"{branch}:{branch}")
        return (
            f"the updates are the commit {patch.commit[:10]}. Push and merge it, or the next update is refused: "
            f"git -C {clone.name} push origin {branch}"
        )


def _name_branch(patch: PendingPatch) -> str:
    return f"updates-{patch.commit[:10]}"
