"""Facts about the site's application, database and releases, as seen from one node."""

import json
import re
from collections.abc import Iterable
from pathlib import PurePosixPath
from shlex import quote
from typing import Any, ClassVar

from webha.galera.datadir import MANAGED_DATABASE_COMMENT
from webha.galera.facts import SQL_COMMAND
from webha.galera.state import GaleraNodeState, parse_status
from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, Probe
from webha.ground.ownership import RELEASE_MARKER, SETTINGS_HEADER, STAGING_DIR
from webha.ground.scripts import load_script
from webha.ground.volume import build_enter_script, build_missing_site_check, build_mount_check
from webha.run.remote import get_fact_from_hosts
from webha.site.source.archive import PackageCandidate
from webha.site.state import (
    CLUSTER_SETTINGS_FILE,
    EMPTY_VOLUME_PATTERN,
    IMPORTING_TABLE,
    INSTALLING_TABLE,
    MAINTENANCE_STATEMENT,
    MARKER_TABLES,
    NO_NATIVE_PASSWORD,
    ReleaseState,
    SiteState,
)
from webha_node.site import layout, replacement
from webha_node.site.apps import APPS, DRUPAL
from webha_node.site.file_list import PROGRAM_DIGEST_KEY
from webha_node.site.journal import FILE_NAME, REASON_REQUESTED, UNFINISHED_PHASES, get_rollback_target
from webha_node.site.layout import CURRENT_LINK, RELEASES_DIR
from webha_node.site.model import Site
from webha_node.site.release_store import EDITS_SUFFIX, UNDONE_SUFFIX
from webha_node.site.state_folders import REPLACEMENT_MARKER
from webha_node.site.transfer.importer import IMPORT_RECORD_FILE
from webha_node.site.web_server import SERVED_RELEASE_FILE
from webha_node.system.sites import get_site_name, get_site_path
from webha_node.web.account import Account


def _detect_app_name(settings: list[str], marker: dict[str, str]) -> str | None:
    """Return the application's name from its settings file, or else from the release marker.

    A marker without that name predates support for other applications, so it means Drupal.
    """
    app_name = next((line.removeprefix("app ") for line in settings if line.startswith("app ")), None)
    return app_name or marker.get("app") or (DRUPAL.name if marker else None)


def _parse_replacement(settings: list[str]) -> replacement.Replacement | None:
    text = "".join(line.removeprefix("replacing") for line in settings if line.startswith("replacing"))
    return replacement.parse_marker(text)


class AptCandidate(Probe[PackageCandidate]):
    """The version of a package that apt would install.

    Updates apt's package lists first, as Debian's daily timer does.

    + package: name of the Debian package
    """

    lasting: ClassVar = False  # it updates apt's package lists, which is slow
    statuses: ClassVar = {"update": ANY_EXIT_STATUS}

    def command(self, package: str) -> str:
        return probe.build_script(
            {
                "update": "timeout -k 10 120 apt-get -q -o DPkg::Lock::Timeout=60 update >/dev/null 2>&1",
                "candidate": f"LC_ALL=C apt-cache policy {quote(package)} | sed -n 's/^ *Candidate: *//p'",
            }
        )

    def answer(self, answers: probe.Answers) -> PackageCandidate:
        version = answers["candidate"].text.strip()
        return PackageCandidate(version if version and version != "(none)" else None, fresh=answers["update"].ok)


class SiteInstallation(Probe[SiteState]):
    """The state of the site's code, settings and database, for any supported application.

    Returns a :class:`SiteState`. Requires root.

    + root: mount point of the volume
    + database: name of the site's database
    + user: name of the site's database account

    Example::

        host.get_fact(SiteInstallation, root="/var/www/html/drupal", database="drupal", user="drupal")
        # SiteState(mounted=True, code="complete", primary=True, database=True, settings="ours", ...)
    """

    statuses: ClassVar = {
        "mounted": (1,),
        "code": ANY_EXIT_STATUS,
        "release": ANY_EXIT_STATUS,
        **dict.fromkeys(("status", "database", "made", "tables", "user"), ANY_EXIT_STATUS),
        "privileges": (1,),
    }

    def command(self, root: str, database: str, user: str) -> str:
        """Return the script that queries the volume and the database.

        ``database`` and ``user`` must be plain identifiers; the calling operation checks that.
        """
        quoted_root = quote(root)
        return probe.build_script(
            {
                "mounted": build_mount_check(root),
                "code": (
                    f"{build_missing_site_check(root, 'echo none')}"
                    f"cd {quoted_root} && timeout 20 sh -c 'if [ -e {RELEASE_MARKER} ]; then echo complete; "
                    f"elif [ -e {STAGING_DIR} ]; then echo partial; "
                    'elif [ -e index.php ]; then echo complete; elif [ -n "$(ls -A | grep -vxE '
                    f'{EMPTY_VOLUME_PATTERN})" '
                    "]; then echo foreign; else echo none; fi'"
                ),
                "release": (
                    f"timeout 10 ls -d {quoted_root}/{RELEASE_MARKER} >/dev/null 2>&1; [ $? != 124 ] || exit 1; "
                    f"[ ! -e {quoted_root}/{RELEASE_MARKER} ] || timeout 10 cat {quoted_root}/{RELEASE_MARKER}"
                ),
                "settings": load_script(
                    "site/describe_settings",
                    ROOT=root,
                    KNOWN=" ".join(f"{name}:{app.settings}" for name, app in APPS.items()),
                    HEADER=SETTINGS_HEADER,
                    INCLUDED=CLUSTER_SETTINGS_FILE,
                    CLOSED=MAINTENANCE_STATEMENT,
                    MARKER=RELEASE_MARKER,
                    REPLACING=REPLACEMENT_MARKER,
                    OWN_USER=Account(get_site_name(root)).user,
                ),
                "status": f"{SQL_COMMAND} \"SHOW GLOBAL STATUS LIKE 'wsrep%'\"",
                "database": (
                    f"{SQL_COMMAND} \"SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name='{database}'\""
                ),
                "made": (
                    f"{SQL_COMMAND} \"SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name='{database}' "
                    f"AND schema_comment='{MANAGED_DATABASE_COMMENT}'\""
                ),
                "tables": (  # a name must not pass for one of the probe's markers
                    f"{SQL_COMMAND} \"SELECT REPLACE(table_name, '@', '?'), table_type "
                    f"FROM information_schema.tables WHERE table_schema='{database}'\""
                ),
                "user": (
                    f"said=$({SQL_COMMAND} \"SELECT Priv FROM mysql.global_priv WHERE User='{user}' AND "
                    "Host='localhost'\") || exit 1; "
                    f"printf '%s\\n' \"$said\" | grep -oE '[*][0-9A-F]{{40}}' || [ -z \"$said\" ] || "
                    f"echo {NO_NATIVE_PASSWORD}"
                ),
                "privileges": (
                    f"{SQL_COMMAND} \"SHOW GRANTS FOR '{user}'@localhost\" | tr -d '\\\\' | "
                    "grep -F 'GRANT ALL PRIVILEGES ON "
                    f"`{database}`.* TO'"
                ),
            }
        )

    def answer(self, answers: probe.Answers) -> SiteState:
        """Parse the probe's output. If the database does not respond, ``tables`` is None rather than 0."""
        if answers["status"].ok:  # MariaDB responds, so a failed query means unknown, not absent
            for query in ("database", "made", "user"):
                if not answers[query].ok:
                    raise probe.ProbeError(f"{query}: {answers[query].text}")
        status = parse_status(answers["status"].text) if answers["status"].ok else {}
        member = GaleraNodeState(installed=True, unit="active", status=status)
        table_names = [line.partition("\t")[0] for line in answers["tables"].lines]
        tables = table_names if answers["tables"].ok and member.is_synced else None
        settings = answers["settings"].lines
        marker = json.loads(answers["release"].text) if answers["release"].ok and answers["release"].text else {}
        return SiteState(
            mounted=answers["mounted"].ok,
            code=answers["code"].text.strip() if answers["code"].ok and answers["release"].ok else None,
            release=marker.get("checksum"),
            version=marker.get("version"),
            commit=marker.get("commit"),
            primary=member.is_synced,
            database=answers["database"].text.strip() == "1",
            tables=None if tables is None else len([table for table in tables if table not in MARKER_TABLES]),
            views=sum(line.endswith("\tVIEW") for line in answers["tables"].lines),
            installing=INSTALLING_TABLE in (tables or ()),
            importing=IMPORTING_TABLE in (tables or ()),
            app=_detect_app_name(settings, marker),
            password_hash=probe.get_first_word(answers["user"]) if answers["user"].ok else None,
            other_hashes=tuple(answers["user"].lines[1:]) if answers["user"].ok else (),
            privileges=answers["privileges"].ok,
            settings=probe.get_first_word(answers["settings"]) or "foreign",
            included="included" in settings,
            made=answers["made"].text.strip() == "1",
            closed="closed" in settings,
            unmarked="unmarked" in settings,
            replacement=_parse_replacement(settings),
            writable=tuple(line.removeprefix("writable ") for line in settings if line.startswith("writable ")),
        )


_PROGRAM_DIGEST_PATTERN = f'"{PROGRAM_DIGEST_KEY}": "[0-9a-f]*'


def _list_stems(filenames: Iterable[str], suffix: str) -> tuple[str, ...]:
    """Return the names that end in ``suffix``, without it. Hidden files are skipped."""
    return tuple(name.removesuffix(suffix) for name in filenames if name.endswith(suffix) and not name.startswith("."))


class SiteReleases(Probe[ReleaseState]):
    """The releases on the volume and on this node's disk, and which of them is active.

    Returns a :class:`ReleaseState`. Requires root.

    + root: mount point of the volume
    + vip: the cluster's virtual IP address
    """

    statuses: ClassVar = {"mounted": (1,), "holds": (1,)}

    def command(self, root: str, vip: str) -> str:
        enter_volume, local_dir = build_enter_script(root), layout.get_local_dir(root)
        digests = f"timeout 10 grep -soH '{_PROGRAM_DIGEST_PATTERN}' {RELEASES_DIR}/*.json || :"
        return probe.build_script(
            {
                "mounted": build_mount_check(root),
                "running": (
                    f"{enter_volume}; [ ! -e {CURRENT_LINK} ] && [ ! -L {CURRENT_LINK} ] || readlink {CURRENT_LINK}"
                ),
                "top": f"{enter_volume}; [ ! -f index.php ] || [ -L index.php ] || echo flat",
                "placed": f"{enter_volume}; {digests}; [ ! -d {RELEASES_DIR} ] || timeout 10 ls -1t {RELEASES_DIR}",
                "journal": f"{enter_volume}; [ ! -e {RELEASES_DIR}/{FILE_NAME} ] || cat {RELEASES_DIR}/{FILE_NAME}",
                "holds": f"ip -4 -o address show | grep -qF ' {vip}/'",
                "told": f"cat {get_site_path(SERVED_RELEASE_FILE, root)} 2>/dev/null || :",
                "imported": f"{enter_volume}; [ ! -e {IMPORT_RECORD_FILE} ] || cat {IMPORT_RECORD_FILE}",
                "here": f"[ ! -d {local_dir} ] || ls -1 {local_dir}",
            }
        )

    def answer(self, answers: probe.Answers) -> ReleaseState:
        """Parse the probe's output. Raises an exception if the release journal is malformed."""
        journal = json.loads(answers["journal"].text or "{}")
        filenames, schemas = answers["placed"].lines, journal.get("schemas", {})
        # Without this prefix, the name is the second path component for both volume and local releases.
        link = re.sub(rf"^{re.escape(str(layout.LOCAL_RELEASES_DIR))}[^/]*", "", answers["running"].text.strip())
        running = link.split("/")[1] if link else None
        digests = dict(re.findall(r'/(\S+)\.json:.*"(\w+)$', answers["placed"].text, re.MULTILINE))
        return ReleaseState(
            mounted=answers["mounted"].ok,
            flat=answers["top"].text.strip() == "flat",
            running=running,
            same_program=tuple(name for name, digest in digests.items() if digest == digests.get(running)),
            same_schema=tuple(name for name, number in schemas.items() if number == schemas.get(running)),
            placed=tuple(
                name
                for name in _list_stems(filenames, ".json")
                if f"{name}.json" not in (FILE_NAME, PurePosixPath(IMPORT_RECORD_FILE).name)
                and (not name.endswith(layout.LOCAL_SUFFIX) or f"{name}.tar.gz" in filenames)
            ),
            dumped=_list_stems(filenames, ".sql.gz"),
            undone=_list_stems(filenames, UNDONE_SUFFIX),
            edited=_list_stems(filenames, EDITS_SUFFIX),
            before=get_rollback_target(journal) or None,
            returned=journal.get("phase") in ("done", "returned") and journal.get("why") == REASON_REQUESTED,
            commands_due=journal.get("phase") not in UNFINISHED_PHASES and bool(journal.get("commands_due")),
            # After an undone update, it is unknown whether the one before it changed the schema.
            schema=bool(journal.get("schema") or (journal.get("phase") == "returned" and journal.get("earlier"))),
            unfinished=journal.get("phase") in UNFINISHED_PHASES,
            holds=answers["holds"].ok,
            told=answers["told"].text.strip() or None,
            imported=tuple(json.loads(answers["imported"].text or "{}").values()),
            here=_list_stems(answers["here"].lines, ".json"),
        )


def read_releases(where: Site, nodes: Iterable[str]) -> dict[str, Any]:
    """Return the site's :class:`ReleaseState` on each of the ``nodes``; it is None for a node that did not answer."""
    return get_fact_from_hosts(SiteReleases, nodes, root=where.root, vip=where.vip)
