"""Fetch and build a commit of the site's git repository, on the control machine and with the user's own credentials."""

import fcntl
import os
import re
import subprocess
import sys
import time
from contextlib import suppress
from functools import cache
from hashlib import sha256
from pathlib import Path

from pyinfra import logger

from webha.formats.archive_reader import LFS_POINTER
from webha.formats.errors import ReleaseError
from webha.run.arguments import get_raw_cli_data
from webha.run.pyinfra_patches import is_cli_loaded
from webha.site.source.archive import GitOrigin

_DEFAULT_BRANCH = "refs/webha/default"
# A git hook that starts a deploy has these, and they would redirect every command to the hook's repository.
_REPOSITORY_VARIABLES = ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY", "GIT_QUARANTINE_PATH")
_ACCESS_ADVICE = "check site_source and site_ref, and that git clone works on this machine"
_SUBMODULE_ADVICE = (
    "check .gitmodules. A folder that was committed with its own .git has no files in the repository: "
    "git rm --cached it, delete its .git, and add it again. If a submodule has moved, remove {clone}"
)
# The user's own values of these would change the files, or check a submodule out before it has been fetched.
_CONFIG_OPTIONS = (
    *("-c", "core.autocrlf=false", "-c", "core.eol=lf"),
    *("-c", "submodule.recurse=false", "-c", "gc.autoDetach=false"),
)
# Without --update-shallow, git skips a shallow repository's branches and still succeeds (builtin/fetch.c).
_FETCH = ("fetch", "--quiet", "--update-shallow", "--no-recurse-submodules")
_FULL_NAME = re.compile(r"(?:refs/)?(?:(?:heads|origin|remotes/origin)/(.+)|tags/(.+))")


class Checkout:
    """This package's own clone of a repository. Its methods raise ReleaseError."""

    def __init__(self, url: str, cache_dir: Path) -> None:
        folder = Path(os.path.expanduser(url))  # noqa: PTH111 (Path raises an error for an unknown user)
        self.url = str(folder.resolve()) if folder.is_dir() else url
        self.shown_url = _hide_user_name(self.url)
        self.path = cache_dir / "git" / sha256(os.fsencode(self.url)).hexdigest()[:16]

    def fetch(self, reference: str | None, build_command: str | None) -> GitOrigin:
        """Update the clone, and return the commit that ``reference`` or the default branch names."""
        try:
            lock_until_exit(self.path)
        except OSError as error:
            raise ReleaseError(f"{self.path} cannot be written: {error.strerror}") from error
        self._initialize_clone()
        self.run_git("config", "remote.origin.url", self.url)  # relative URLs of submodules start from it
        refspecs = ["+refs/heads/*:refs/remotes/origin/*", "+refs/tags/*:refs/tags/*"]
        refspecs += [] if reference else [f"+HEAD:{_DEFAULT_BRANCH}"]
        self.run_git(*_FETCH, "--prune", "origin", *refspecs, advice=_ACCESS_ADVICE)
        return GitOrigin(self.shown_url, self._resolve(reference), build_command or "")

    def is_ancestor(self, commit: str, other: str) -> bool:
        """Return True if ``other`` comes after ``commit`` in the history. It may be abbreviated, or unknown here."""
        descendant = self.find_commit(other)
        if descendant in ("", commit):
            return False
        return not self.run_git("rev-list", "--max-count=1", f"{descendant}..{commit}", "--")

    def build(self, origin: GitOrigin) -> Path:
        """Check out the commit without any other file, run the build command, and return the directory."""
        # With its index, git would keep files that it wrote under other attributes or without git-lfs.
        (self.path / ".git/index").unlink(missing_ok=True)
        self.run_git("checkout", "--quiet", "--force", "--detach", origin.commit)
        self.run_git("clean", "--quiet", "-ffdx")
        if "160000" in self.run_git("ls-files", "--stage").split():  # the mode of a submodule
            self.run_git("submodule", "--quiet", "sync", "--recursive")
            advice = _SUBMODULE_ADVICE.format(clone=self.path)
            self.run_git("submodule", "--quiet", "update", "--init", "--recursive", "--force", advice=advice)
            self.run_git("submodule", "--quiet", "foreach", "--recursive", "git clean --quiet -ffdx")
        if origin.build:
            print(f"    building {origin.commit[:10]}: {origin.build}", file=sys.stderr, flush=True)
            status = subprocess.call(  # noqa: S603 (the owner's own command)
                ["/bin/sh", "-ec", origin.build],
                cwd=self.path,
                env=build_environment(),
                stdin=subprocess.DEVNULL,
                stdout=2,
            )
            if status:
                raise ReleaseError(
                    f"site_build failed with status {status} for the commit {origin.commit[:10]}, so the site is "
                    f"unchanged. Its output is above, and its files are in {self.path}"
                )
        self._refuse_lfs_pointers()
        return self.path

    def list_development_paths(self) -> list[str]:
        """Return the built checkout's paths that are marked export-ignore, and the node_modules that git lacks."""
        paths = self.run_git("ls-tree", "-rtz", "--name-only", "HEAD").split("\0")
        folders = [f"{path}/" for path in paths if path and (self.path / path).is_dir()]  # a pattern may end in /
        fields = self.run_git("check-attr", "-z", "--stdin", "export-ignore", text="\0".join(folders + paths)).split(
            "\0"
        )
        marked = {path.rstrip("/") for path, value in zip(fields[::3], fields[2::3], strict=False) if value == "set"}
        untracked = self.run_git("ls-files", "-z", "--others", "--directory").split("\0")
        return sorted(marked | {path.rstrip("/") for path in untracked if path.endswith("node_modules/")})

    def _initialize_clone(self) -> None:
        """Create the clone with the repository's hash function, because git cannot fetch between SHA-1 and SHA-256."""
        options = []
        if not (self.path / ".git").exists():
            references = self.run_git("ls-remote", self.url, advice=_ACCESS_ADVICE)
            options = [f"--object-format={'sha256' if re.match(r'[0-9a-f]{64}', references) else 'sha1'}"]
        self.run_git("init", "--quiet", *options)

    def _refuse_lfs_pointers(self) -> None:
        # Each submodule has its own attributes, which ls-files --recurse-submodules cannot match.
        submodules = self.run_git("submodule", "--quiet", "foreach", "--recursive", 'printf "%s/\\0" "$displaypath"')
        names = [
            folder + name
            for folder in submodules.split("\0")  # the last one is empty, and stands for the repository itself
            for name in self.run_git("-C", folder, "ls-files", "-z", ":(attr:filter=lfs)").split("\0")
        ]
        for name in names:
            with suppress(OSError), (self.path / name).open("rb") as file:  # the build may have removed it
                if file.read(len(LFS_POINTER)) == LFS_POINTER:
                    raise ReleaseError(
                        f"{name} is stored in Git LFS, and the checkout has only a pointer to it: "
                        "install git-lfs on this machine, and run git lfs install"
                    )

    def _resolve(self, reference: str | None) -> str:
        names = [f"refs/remotes/origin/{reference}", f"refs/tags/{reference}"] if reference else [_DEFAULT_BRANCH]
        commits = set(filter(None, map(self.find_commit, names)))
        if not commits and (full_name := _FULL_NAME.fullmatch(reference or "")):
            name = f"refs/remotes/origin/{full_name[1]}" if full_name[1] else f"refs/tags/{full_name[2]}"
            commits = set(filter(None, [self.find_commit(name)]))
        if not commits and reference and re.fullmatch(r"[0-9a-fA-F]{7,64}", reference):
            if not self.find_commit(reference):
                with suppress(ReleaseError):  # a commit on no branch, such as a merge request's
                    self.run_git(*_FETCH, "origin", reference)
            commits = set(filter(None, [self.find_commit(reference)]))
        if len(commits) > 1:
            raise ReleaseError(f"{reference} is both a branch and a tag in {self.shown_url}: set site_ref to a commit")
        if not commits:
            raise ReleaseError(
                f"{self.shown_url} has no branch, tag or commit {reference}: push it, or correct site_ref. "
                "git ls-remote lists the branches and tags"
            )
        return commits.pop()

    def find_commit(self, name: str) -> str:
        return self.run_git("rev-list", "--max-count=1", "--ignore-missing", f"{name}^{{commit}}", "--")

    def run_git(self, *arguments: str, advice: str = "", text: str = "") -> str:
        command = ["git", "-C", str(self.path), *_CONFIG_OPTIONS, *arguments]
        try:
            process = subprocess.run(  # noqa: S603 (no shell, and the settings refuse values that look like options)
                command, env=build_environment(), input=text.encode(), capture_output=True, check=False
            )
        except OSError as error:
            raise ReleaseError("site_source is a git repository, but git is not installed on this machine") from error
        if process.returncode:
            reason = _hide_user_name(" ".join(process.stderr.decode(errors="replace").split()))
            advice = advice or f"free some space, or remove {self.path} to start with a new clone"
            raise ReleaseError(f"git {arguments[0]} failed for {self.shown_url} ({reason[:400]}): {advice}")
        return process.stdout.decode(errors="replace").strip()


def _hide_user_name(text: str) -> str:
    """Remove the user names from the HTTP URLs in ``text``, because they may be access tokens."""
    return re.sub(r"(https?://)[^/@\s]*@", r"\1", text)


def build_environment() -> dict[str, str]:
    """Return this process's environment without the cluster's secrets."""
    return {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("WEBHA_") and name not in _REPOSITORY_VARIABLES
    }


def lock_until_exit(path: Path) -> None:
    """Keep other runs out of the checkout, whose files are read until the release has been sent."""
    option = get_raw_cli_data().get("wait", "") if is_cli_loaded() else ""
    seconds = int(option) if option.isdecimal() else 0
    reason = f"another run on this machine is using {path}"
    for waited in range(seconds + 1):
        if waited == 1:
            logger.info("Waiting up to %s s, because %s.", seconds, reason)
        time.sleep(1 if waited else 0)
        with suppress(BlockingIOError):
            _lock_folder(path)
            return
    raise ReleaseError(f"{reason}: wait until it has ended")


@cache
def _lock_folder(path: Path) -> None:
    """Lock a folder for the rest of this process's life. Raises BlockingIOError if another process has the lock."""
    path.mkdir(mode=0o700, parents=True, exist_ok=True)
    descriptor = os.open(path, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        raise
