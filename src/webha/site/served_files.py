"""Find the files of the site that configure Apache or PHP, the scripts at its top, and what Apache denies."""

import io
import re
import tarfile
from base64 import b64decode
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from posixpath import basename, dirname, normpath
from shlex import quote

from webha.ground import probe
from webha.ground.conversions import JsonSerializable
from webha.ground.fact import Probe
from webha.ground.problem import (
    Problem,
    build_problem,
)
from webha.settings.schema import Settings
from webha.site import private_files
from webha_node.site import brick_root, brick_rules, htaccess, php_sources, writable
from webha_node.site.apps import App
from webha_node.site.webroot import get_document_root
from webha_node.system.hints import TaskHint
from webha_node.system.sites import get_site_path

_USER_INI = ".user.ini"
_INCOMPLETE = "incomplete"
# Files on the volume are read from the local brick, which needs no round trip for each directory.
_ENTER_CODE = """index=$(timeout 5 readlink -e {webroot}/index.php) || exit 0
served=${{index%/*}}; case $served/ in {root}/*) served={brick}${{served#{root}}};; esac; cd "$served" || exit 0"""
# Prints the files that find selects as one line: a compressed tar archive in base64.
_PACK = """{{ timeout {seconds} find {arguments} -size -256k -print0 2>/dev/null
[ $? != 124 ] || echo {incomplete} >&4; }} |
head -z -n 5000 | tar --null --hard-dereference -T - -cz 2>/dev/null | base64 -w0 | sed 's/^/tar /'"""
_PRINT_MOUNT_REASONS = """{{ sed 's/^/mount /' {reason_file}; sed 's/^/relative /' {rule_file}
sed -n 's/^ *{comment}/mount /p' {virtual_host}; }} 2>/dev/null | LC_ALL=C tr -c ' -~\\n' '?' | cut -c -300"""
_COMPRESSED_FILE_REGEX = r".*\.(zip|tar|tgz|tbz2?|txz|7z|rar|jpa|daf|gz|bz2|xz|zst)(\.?[0-9]+)?"
# Database tools and installers that are dangerous in any site.
_TOOL_PATTERN = r"(?i)(adminer|phpminiadmin|phpinfo|info|installer).*"


@dataclass(frozen=True)
class ServedFiles(JsonSerializable):
    """The site's .htaccess files by folder, its .user.ini files, and its top-level scripts.

    Paths are relative to the served directory, which is ".".
    """

    code: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    writable: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    template: bytes = field(default=b"", repr=False)  # Drupal's standard .htaccess
    user_ini_files: tuple[str, ...] = ()
    scripts: tuple[str, ...] = ()
    archives: tuple[str, ...] = field(default=(), repr=False)  # among the code
    php_sources: tuple[str, ...] = field(default=(), repr=False)  # which only a .htaccess would run as PHP
    is_complete: bool = True  # False if the time for the search ran out
    mount_reasons: tuple[str, ...] = field(default=(), repr=False)  # why Apache does not read uploads from the brick
    relative_rule: str = field(default="", repr=False)  # such a reason for the folders that inherit this rule


class SiteFiles(Probe[ServedFiles]):
    """The site's .htaccess and .user.ini files and its top-level scripts, as a :class:`ServedFiles`.

    + root: mount point of the volume
    + brick: path of the node's Gluster brick
    + folders: the writable folders to search, as pairs of the served path and the path on the volume
    + seconds: time limit for each search
    """

    def command(self, root: str, brick: str, folders: tuple[tuple[str, str], ...] = (), seconds: int = 3) -> str:
        webroot = quote(str(get_document_root(root)))
        skipped = " -o ".join(f"-path ./{name}" for name in (*htaccess.UNREAD_DIRS, "sites", "'.?*'"))
        code = (
            rf". ./{htaccess.DRUPAL_TEMPLATE} -type d \( {skipped} \) -prune -o -type f "
            rf"\( -name {htaccess.FILE_NAME} -o -name {_USER_INI} -o -path ./{htaccess.DRUPAL_TEMPLATE} \)"
        )
        list_denied = (
            f"{{ timeout {seconds} find . -type d \\( {skipped} \\) -prune -o -type f -regextype posix-extended "
            f"-iregex {quote(_COMPRESSED_FILE_REGEX)} -printf 'archive %P\\n'; "
            f"find {webroot}/{php_sources.LINK_NAME}/ -type f -printf 'source %P\\n'; "
            "} 2>/dev/null | head -n 1000 | LC_ALL=C tr '\\000-\\011\\013-\\037' '?'"
        )
        uploads = f"{' '.join(quote(stored) for _, stored in folders)} -type f -name {htaccess.FILE_NAME}"
        pack_code, pack_uploads = (
            f"exec 4>&1; {_PACK.format(arguments=arguments, seconds=seconds, incomplete=_INCOMPLETE)}"
            for arguments in (code, uploads)
        )
        names = "; ".join(f"echo folder {served} {stored}" for served, stored in folders)
        twin = brick_root.get_brick_root(get_document_root(root))
        reasons = _PRINT_MOUNT_REASONS.format(
            reason_file=twin / brick_root.MOUNT_REASON_FILE,
            rule_file=twin / brick_root.RELATIVE_RULE_FILE,
            comment=brick_root.MOUNT_REASON_COMMENT,
            virtual_host=get_site_path(brick_root.APACHE_DIR / "sites-enabled/webha.conf", root),
        )
        enter_code = _ENTER_CODE.format(webroot=webroot, root=quote(root), brick=quote(brick))
        search_brick = f"cd {quote(brick)} 2>/dev/null || exit 0; {names}; {reasons}; {pack_uploads}"
        return probe.build_script(
            {
                "scripts": f"ls {webroot}/ 2>/dev/null | grep -E '[.]ph(p|ar|tml)$' || :",
                "code": f"{enter_code}; {list_denied}; {pack_code}",
                "writable": search_brick if folders else "true",
            }
        )

    def answer(self, answers: probe.Answers) -> ServedFiles:
        code, stored_files = _unpack_files(answers["code"]), _unpack_files(answers["writable"])
        folders = [value.split() for value in _list_values(answers["writable"], "folder")]
        return ServedFiles(
            code={dirname(path) or ".": text for path, text in code.items() if basename(path) == htaccess.FILE_NAME},
            writable={
                dirname(served + path.removeprefix(stored)): text
                for served, stored in folders
                for path, text in stored_files.items()
                if path.startswith(f"{stored}/")
            },
            template=code.get(htaccess.DRUPAL_TEMPLATE, b""),
            user_ini_files=tuple(sorted(path for path in code if basename(path) == _USER_INI)),
            scripts=tuple(answers["scripts"].lines),
            archives=tuple(sorted(filter(private_files.is_archive, _list_values(answers["code"], "archive")))),
            php_sources=tuple(sorted(_list_values(answers["code"], "source"))),
            is_complete=_INCOMPLETE not in (*answers["code"].lines, *answers["writable"].lines),
            mount_reasons=tuple(dict.fromkeys(_list_values(answers["writable"], "mount"))),
            relative_rule="".join(_list_values(answers["writable"], "relative")),
        )


def _list_values(answer: probe.Answer, key: str) -> list[str]:
    return [line.removeprefix(f"{key} ") for line in answer.lines if line.startswith(f"{key} ")]


def _unpack_files(answer: probe.Answer) -> dict[str, bytes]:
    """Return the content of each file in the archive that :data:`_PACK` has printed. Raises ValueError."""
    packed = next((line.removeprefix("tar ") for line in answer.lines if line.startswith("tar ")), None)
    if packed is None:
        return {}
    try:
        with tarfile.open(fileobj=io.BytesIO(b64decode(packed)), errors="replace") as archive:
            files = {normpath(member.name): archive.extractfile(member) for member in archive}
            return {re.sub(r"[\x00-\x1f\x7f-\x9f]", "?", name): file.read() for name, file in files.items() if file}
    except (tarfile.TarError, EOFError) as error:
        raise ValueError(error) from error


def list_served_writable_folders(data: Settings) -> tuple[tuple[str, str], ...]:
    """Return the ``folders`` argument of :class:`SiteFiles` for these settings."""
    app = data.site.app
    others = [
        (folder, writable.get_volume_path(app, folder, kind))
        for folder, kind in data.site.writable_folders.items()
        if kind in writable.SERVED_KINDS and not folder.startswith("../")
    ]
    return (app.uploads_url, app.uploads), *others


def describe_code_files(files: ServedFiles, app: App) -> list[Problem]:
    """Name the scripts that visitors can run besides the application's own, and the settings that have no effect."""
    notes = []
    if scripts := [name for name in files.scripts if _is_foreign_script(name, app)]:
        text = f"visitors can run {', '.join(scripts)} at the top of the site"
        notes.append(build_problem("site-files", text, TaskHint("site"), "remove what you do not need"))
    if files.user_ini_files:
        text = f"PHP ignores {', '.join(files.user_ini_files[:10])}"
        notes.append(build_problem("site-files", text, TaskHint("site"), "move the values to php_settings"))
    ignored = [
        f"{normpath(f'{folder}/{htaccess.FILE_NAME}')} ({', '.join(names)})"
        for folder, content in sorted(files.code.items())
        if (names := htaccess.list_ignored_in_code(content.decode("latin-1"), files.template.decode("latin-1")))
    ]
    if ignored:
        text = f"Apache ignores rules in {', '.join(ignored[:10])}"
        notes.append(build_problem("htaccess-rules", text, "", "use php_settings or apache_rules for them"))
    return notes


def describe_denied_files(files: ServedFiles, downloads: Iterable[str]) -> list[str]:
    """Name the files in the code that an owner may expect Apache to serve. ``downloads`` is site_downloads."""
    notes = []
    if archives := [path for path in files.archives if not private_files.is_listed(path, downloads)]:
        notes.append(
            f"these archives in the code answer 403: {', '.join(archives)}. List those that are meant for visitors in "
            "site_downloads"
        )
    if files.php_sources:
        notes.append(
            f"these files answer 403, because they contain PHP code and only .php files run, or because Apache cannot "
            f"read the rule that protects them: {', '.join(files.php_sources)}. Rename them and rewrite their URLs, or "
            "correct their .htaccess (docs/apache-rules.md)"
        )
    return notes


def describe_slow_uploads(files: ServedFiles) -> list[Problem]:
    """Name the rules that make Apache read uploads through the mount."""
    reasons = list(files.mount_reasons)
    for folder, content in sorted(files.writable.items()):
        if files.relative_rule and brick_rules.has_rewrite_options(content.decode("latin-1")):
            reasons.append(f"{folder}/{htaccess.FILE_NAME} inherits the rule {files.relative_rule}")
    return [
        build_problem("uploads-slow", f"uploads are served slowly, because {reason}", "", "see docs/uploads.md")
        for reason in reasons[:3]
    ]


def _is_foreign_script(name: str, app: App) -> bool:
    return not re.fullmatch(app.entry_points, name) if app.entry_points else bool(re.fullmatch(_TOOL_PATTERN, name))
