"""The fact and the operations for the sites' own Unix accounts and PHP-FPM masters."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from pyinfra.context import host

from webha.apache.facts import Webroot
from webha.ground import probe, shell
from webha.ground.conversions import JsonSerializable
from webha.ground.fact import Probe
from webha.ground.manifest import UNIT_DIR
from webha.ground.scripts import load_script
from webha.machine.operations import Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import build_program_call
from webha_node import protocol
from webha_node.site.layout import LOCAL_RELEASES_DIR
from webha_node.system.hints import TaskHint
from webha_node.system.sites import CONFIG_DIR, FIRST_SITE, add_label
from webha_node.web import fpm
from webha_node.web.account import SITE_USER_PREFIX, WEB_SERVER_USER, Account

# Before this version, an expression in a .htaccess could read any file that Apache can (CVE-2026-24072).
MIN_APACHE_VERSION = (2, 4, 67)
_FIRST_USER = Account(FIRST_SITE).user
_ACCOUNT_COMMENT = "pyinfra-webha site"
_UNIT = add_label(fpm.SITE_UNIT, "NAME")
_FIND_OUTDATED_FUNCTION = load_script(
    "apache/find_outdated_master",
    CONFIG_DIR=CONFIG_DIR,
    UNIT_DIR=UNIT_DIR,
    UNIT=_UNIT,
    PID_FILE=add_label(fpm.SITE_PID_FILE, "NAME"),
    LOCAL_DIR=LOCAL_RELEASES_DIR,
)


@dataclass(frozen=True)
class SiteServiceState(JsonSerializable):
    """A node's accounts, and what each site's PHP-FPM needs in order to run its configuration."""

    users: Mapping[str, int]
    groups: Mapping[str, int]
    site_accounts: tuple[str, ...]  # the sites for which this project has made an account
    is_first_site_in_web_group: bool
    due: Mapping[str, str]  # "restart" or "reload", by site
    apache_version: tuple[int, ...]


class SiteServices(Probe[SiteServiceState]):
    """The node's Unix accounts and the state of the sites' PHP-FPM masters, as a :class:`SiteServiceState`."""

    unreadable = "cannot read the sites' accounts and services: check 'getent passwd' and systemctl on this node"

    def command(self) -> str:
        return probe.build_script(
            {
                "users": "getent passwd | cut -d: -f1,3,5",
                "groups": "getent group | cut -d: -f1,3,4",
                "due": (
                    f"{_FIND_OUTDATED_FUNCTION}\nfor name in $(ls {CONFIG_DIR} 2>/dev/null); do "
                    'echo "$name $(find_due_action "$name")"; done'
                ),
                "apache": "dpkg-query -W -f '${Version}' apache2-bin 2>/dev/null || :",
            }
        )

    def answer(self, answers: probe.Answers) -> SiteServiceState:
        users, groups = ([line.split(":") for line in answers[query].lines] for query in ("users", "groups"))
        memberships = {(user, group) for group, _, members in groups for user in members.split(",")}
        return SiteServiceState(
            users={name: int(uid) for name, uid, _ in users},
            groups={name: int(gid) for name, gid, _ in groups},
            site_accounts=tuple(
                name.removeprefix(SITE_USER_PREFIX) for name, _, note in users if note == _ACCOUNT_COMMENT
            ),
            is_first_site_in_web_group=(_FIRST_USER, WEB_SERVER_USER) in memberships,
            due={words[0]: words[1] for words in map(str.split, answers["due"].lines) if words[1:]},
            apache_version=tuple(map(int, re.findall(r"\d+", answers["apache"].text)[:3])),
        )


def find_account_problems(state: SiteServiceState, uids: Mapping[str, int]) -> list[str]:
    """Return why the node cannot give the sites in ``uids`` accounts with these IDs."""
    problems = []
    if len(uids) > 1 and () < state.apache_version < MIN_APACHE_VERSION:
        found, needed = (".".join(map(str, version)) for version in (state.apache_version, MIN_APACHE_VERSION))
        problems.append(
            f"Apache {found} lets one site's .htaccess read another's files, and further_sites needs {needed}: run "
            f"{TaskHint('upgrade')} without that setting first"
        )
    for site, uid in uids.items():
        user = Account(site).user
        if user in state.users and site not in state.site_accounts:
            problems.append(f"the user {user} exists, but is not from pyinfra-webha: remove it, or rename the site")
        elif state.users.get(user, uid) != uid:
            problems.append(f"the site {site} has the user ID {state.users[user]}, not {uid}: set site_uid to that")
        elif holders := [
            name for ids in (state.users, state.groups) for name in ids if ids[name] == uid and name != user
        ]:
            problems.append(
                f"the site {site} needs the ID {uid}, which {holders[0]} has: set its site_uid to a free one"
            )
    return problems


@operation()
def site_accounts(uids: Mapping[str, int]) -> Commands:
    """Ensure that each site has a Unix user and group, without a login. Refuses an ID that is taken.

    + uids: the ID for each site's name
    """
    state = read_or_refuse(SiteServices)
    if problems := find_account_problems(state, uids):
        raise shell.RefusedError("; ".join(problems))
    missing = [site for site in uids if site not in state.site_accounts]
    for site in missing:
        yield shell.build_script(
            'getent group "$1" >/dev/null || groupadd -g "$2" "$1"\n'
            'useradd -u "$2" -g "$2" -c "$3" -K SUB_UID_COUNT=0 -K SUB_GID_COUNT=0 -M -d /nonexistent '
            '-s /usr/sbin/nologin "$1"',
            *(Account(site).user, str(uids[site]), _ACCOUNT_COMMENT),
        )
    if not missing:
        host.noop("every site has its account")


@operation()
def remove_site_accounts(sites: Iterable[str] | None = None) -> Commands:
    """Remove Unix accounts that this project made for sites. Their files stay.

    + sites: the names of the sites; None for all
    """
    existing = read_or_refuse(SiteServices).site_accounts
    users = [Account(site).user for site in existing if sites is None or site in sites]
    for user in users:
        yield shell.build_script(load_script("apache/remove_account"), user)
    if not users:
        host.noop("no such account is left")


@operation()
def site_masters() -> Commands:
    """Ensure that each site's PHP-FPM is enabled, and runs its configuration. An invalid one is not loaded."""
    due = read_or_refuse(SiteServices).due
    if not due:
        host.noop("every site's PHP-FPM runs the configuration on disk")
        return
    script = load_script("apache/activate_masters", LAUNCHER=fpm.LAUNCHER_FILE, CONFIG_DIR=CONFIG_DIR, UNIT=_UNIT)
    yield shell.build_script(f"{_FIND_OUTDATED_FUNCTION}\n{script}", *due)


@operation()
def leave_web_group() -> Commands:
    """Take the first site's user out of Apache's group, which it joined for the handover of its files."""
    if not read_or_refuse(SiteServices).is_first_site_in_web_group:
        host.noop("the first site has only its own group")
        return
    account = Account(FIRST_SITE)
    # The changed file makes site_masters replace the workers, even in a later run.
    yield shell.build_script(
        'touch "$1"; gpasswd -d "$2" "$3"', f"{account.config_dir}/fpm.conf", account.user, WEB_SERVER_USER
    )


@operation()
def local_release(root: str) -> Commands:
    """Ensure that this node serves a further site's code from its own disk, as a new machine does not.

    Its readiness waits only for the first site's code.

    + root: the site's folder on the volume
    """
    if host.get_fact(Webroot, root=root) != root:
        host.noop("the code is on this node's disk")
    else:
        yield build_program_call(protocol.ServeCurrentRelease(), root)
