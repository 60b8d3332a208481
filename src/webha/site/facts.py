"""The site's application, database and releases, seen from one node."""

import json
from pathlib import PurePosixPath
from shlex import quote
from typing import ClassVar

from webha.galera.datadir import MARK
from webha.galera.facts import SQL
from webha.galera.state import Member, parse_status
from webha.ground import probe
from webha.ground.fact import ANY, Probe
from webha.site.archive import Packaged
from webha.site.state import (
    CLOSED,
    HEADER,
    IMPORTING,
    INSTALLING,
    MARKER,
    MARKS,
    OTHERWISE,
    OURS,
    STAGING,
    VALUES,
    Site,
    Volume,
)
from webha_node.site import layout
from webha_node.site.apps import APPS, DRUPAL
from webha_node.site.change import ASKED
from webha_node.site.htaccess import KEY as UNREAD
from webha_node.site.incoming import NOTE as IMPORTED
from webha_node.site.journal import NAME, OPEN
from webha_node.site.layout import CURRENT, RELEASES
from webha_node.site.serving import NOTE


def _app(settings: list[str], marker: dict[str, str]) -> str | None:
    """Return the application, by its settings, or by what the mark of the release says: nothing where that is of before there was another one."""
    named = next((line.removeprefix("app ") for line in settings if line.startswith("app ")), None)
    return named or marker.get("app") or (DRUPAL.name if marker else None)


# Which application's settings are there, and whose. A link, a directory or a file that cannot be read is somebody's; of a volume that does
# not answer nothing is known. Readiness writes its file only beside the marker. The links to the running release's code are followed.
_SETTINGS = """
timeout 10 ls {root}/sites/default >/dev/null 2>&1; [ $? != 124 ] || exit 1
app= s={root}/sites/default/settings.php
for one in {known}; do
  [ -e {root}/${{one#*:}} ] || [ -L {root}/${{one#*:}} ] || continue
  app=${{one%%:*}} s={root}/${{one#*:}}; break
done
if [ -z "$app" ]; then echo absent; elif [ -f $s ] && [ ! -L $s ] && head -n 3 $s | grep -qF {header}; then echo ours; else echo foreign; fi
! grep -qsE '^[^#*]*(include|require).*{values}' $s || echo included
! grep -qsF {closed} $s || echo closed
[ -z "$app" ] || echo "app $app"
[ -e {root}/{marker} ] || ! ls {root}/.webha-ready.* >/dev/null 2>&1 || echo unmarked
cd {root} 2>/dev/null || exit 0
find -H index.php core wp-admin wp-includes $s -maxdepth 0 ! -type l '(' -user www-data -o -group www-data -perm -g+w -o -perm -o+w ')' \
  -printf 'writable %p\n' 2>/dev/null | sed "s,{root}/,," || :
"""


class Candidate(Probe[Packaged]):
    """The version of a package that apt would install. Its lists are brought up to date first, as Debian's timer does daily."""

    lasting: ClassVar = False  # it brings apt's lists up to date, which takes its time
    statuses: ClassVar = {"update": ANY}

    def command(self, package: str) -> str:
        return probe.script(
            {
                "update": "timeout -k 10 120 apt-get -q -o DPkg::Lock::Timeout=60 update >/dev/null 2>&1",
                "candidate": f"LC_ALL=C apt-cache policy {quote(package)} | sed -n 's/^ *Candidate: *//p'",
            }
        )

    def answer(self, answers: probe.Answers) -> Packaged:
        found = answers["candidate"].text.strip()
        return Packaged(found if found and found != "(none)" else None, fresh=answers["update"].ok)


class Drupal(Probe[Site]):
    """One :class:`webha.site.state.Site`; needs root."""

    statuses: ClassVar = {
        "mounted": (1,),
        "code": ANY,
        "release": ANY,
        **dict.fromkeys(("status", "database", "made", "tables", "user"), ANY),
        "privileges": (1,),
    }

    def command(self, root: str, database: str, user: str) -> str:
        """Ask the volume and the database. ``database`` and ``user`` are plain names (checked by the operation)."""
        r = quote(root)
        return probe.script(
            {
                "mounted": f"findmnt -n -o FSTYPE --mountpoint {r} | grep -qx fuse.glusterfs",
                "code": f"cd {r} && timeout 20 sh -c 'if [ -e {MARKER} ]; then echo complete; elif [ -e {STAGING} ]; then echo partial; "
                f'elif [ -e index.php ]; then echo complete; elif [ -n "$(ls -A | grep -vxE {OURS})" ]; then echo foreign; else echo none; fi\'',
                "release": f"timeout 10 ls -d {r}/{MARKER} >/dev/null 2>&1; [ $? != 124 ] || exit 1; [ ! -e {r}/{MARKER} ] || timeout 10 cat {r}/{MARKER}",
                "settings": _SETTINGS.format(
                    root=r,
                    known=" ".join(f"{name}:{app.settings}" for name, app in APPS.items()),
                    header=quote(HEADER),
                    values=VALUES,
                    closed=quote(CLOSED),
                    marker=MARKER,
                ),
                "status": f"{SQL} \"SHOW GLOBAL STATUS LIKE 'wsrep%'\"",
                "database": f"{SQL} \"SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name='{database}'\"",
                "made": f"{SQL} \"SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name='{database}' AND schema_comment='{MARK}'\"",
                "tables": f"{SQL} \"SELECT table_name FROM information_schema.tables WHERE table_schema='{database}'\"",
                "user": f"said=$({SQL} \"SELECT Priv FROM mysql.global_priv WHERE User='{user}' AND Host='localhost'\") || exit 1; "
                f"printf '%s\\n' \"$said\" | grep -oE '[*][0-9A-F]{{40}}' || [ -z \"$said\" ] || echo {OTHERWISE}",
                "privileges": f"{SQL} \"SHOW GRANTS FOR '{user}'@localhost\" | grep -F 'GRANT ALL PRIVILEGES ON `{database}`.* TO'",
            }
        )

    def answer(self, answers: probe.Answers) -> Site:
        """A database that does not answer leaves ``tables`` unknown, which is not "none"."""
        if answers["status"].ok:  # MariaDB answers: what it does not say of the site is unknown, not "none"
            for question in ("database", "made", "user"):
                if not answers[question].ok:
                    raise probe.ProbeError(f"{question}: {answers[question].text}")
        status = parse_status(answers["status"].text) if answers["status"].ok else {}
        member = Member(installed=True, unit="active", status=status)
        listed = [line.partition("\t")[0] for line in answers["tables"].lines]
        tables = listed if answers["tables"].ok and member.synced else None
        settings = answers["settings"].lines
        marker = json.loads(answers["release"].text) if answers["release"].ok and answers["release"].text else {}
        return Site(
            mounted=answers["mounted"].ok,
            code=answers["code"].text.strip() if answers["code"].ok and answers["release"].ok else None,
            release=marker.get("checksum"),
            version=marker.get("version"),
            primary=member.synced,
            database=answers["database"].text.strip() == "1",
            tables=None if tables is None else len([one for one in tables if one not in MARKS]),
            installing=INSTALLING in (tables or ()),
            importing=IMPORTING in (tables or ()),
            app=_app(settings, marker),
            password_hash=probe.first_word(answers["user"]) if answers["user"].ok else None,
            unread=tuple(marker.get(UNREAD, ())),
            other_hashes=tuple(answers["user"].lines[1:]) if answers["user"].ok else (),
            privileges=answers["privileges"].ok,
            settings=probe.first_word(answers["settings"]) or "foreign",
            included="included" in settings,
            made=answers["made"].text.strip() == "1",
            closed="closed" in settings,
            unmarked="unmarked" in settings,
            writable=tuple(line.removeprefix("writable ") for line in settings if line.startswith("writable ")),
        )


class Releases(Probe[Volume]):
    """One :class:`webha.site.state.Volume`; needs root."""

    statuses: ClassVar = {"mounted": (1,), "holds": (1,)}

    def command(self, root: str, vip: str) -> str:
        r = quote(root)
        # Of a docroot without its volume there is nothing to know; of a volume that does not answer nothing is known.
        there = f"grep -qs ' {root} fuse.glusterfs ' /proc/mounts || exit 0; cd {r} && timeout 10 ls -d . >/dev/null || exit 1"
        return probe.script(
            {
                "mounted": f"findmnt -n -o FSTYPE --mountpoint {r} | grep -qx fuse.glusterfs",
                "running": f"{there}; [ ! -e {CURRENT} ] && [ ! -L {CURRENT} ] || readlink {CURRENT}",
                "top": f"{there}; [ ! -f index.php ] || [ -L index.php ] || echo flat",
                "placed": f"{there}; [ ! -d {RELEASES} ] || timeout 10 ls -1t {RELEASES}",
                "journal": f"{there}; [ ! -e {RELEASES}/{NAME} ] || cat {RELEASES}/{NAME}",
                "holds": f"ip -4 -o address show | grep -qF ' {vip}/'",
                "told": f"cat {NOTE} 2>/dev/null || :",
                "imported": f"{there}; [ ! -e {IMPORTED} ] || cat {IMPORTED}",
                "here": f"[ ! -d {layout.LOCAL} ] || ls -1 {layout.LOCAL}",
            }
        )

    def answer(self, answers: probe.Answers) -> Volume:
        """Raises where the journal is none of ours."""
        entry = json.loads(answers["journal"].text or "{}")
        names = answers["placed"].lines
        # So the name comes second in both forms.
        link = answers["running"].text.strip().removeprefix(str(layout.LOCAL))
        return Volume(
            mounted=answers["mounted"].ok,
            flat=answers["top"].text.strip() == "flat",
            running=link.split("/")[1] if link else None,
            placed=tuple(
                name
                for name in (one.removesuffix(".json") for one in names if one.endswith(".json") and one[0] != ".")
                if f"{name}.json" not in (NAME, PurePosixPath(IMPORTED).name)
                and (not name.endswith(layout.ON_DISK) or f"{name}.tar.gz" in names)
            ),
            dumped=tuple(one.removesuffix(".sql.gz") for one in names if one.endswith(".sql.gz") and one[0] != "."),
            before=entry.get("old") if entry.get("phase") == "done" and entry.get("why") != ASKED else None,
            returned=entry.get("phase") in ("done", "returned") and entry.get("why") == ASKED,
            schema=bool(entry.get("schema")),
            unfinished=entry.get("phase") in OPEN,
            holds=answers["holds"].ok,
            told=answers["told"].text.strip() or None,
            imported=tuple(json.loads(answers["imported"].text or "{}").values()),
            here=tuple(one.removesuffix(".json") for one in answers["here"].lines if one.endswith(".json")),
        )
