"""Decisions about the site: unpacking, installation, foreign data and trusted host names."""

from collections.abc import Mapping, Sequence

from webha.ground.ownership import RELEASE_MARKER
from webha.ground.problem import Problem, build_problem
from webha.ground.verdict import Action, Verdict, refuse
from webha.site.state import SiteState
from webha_node.site.apps import APPS
from webha_node.site.layout import get_local_dir
from webha_node.system.hints import TaskHint
from webha_node.system.sites import get_further_name
from webha_node.web.account import FENCE_MODE

FOREIGN_TABLES_MESSAGE = (
    "the site's database has {} tables that pyinfra-webha did not make: set site_database_name to another name, or, "
    "if they are your site's, put its settings.php in place first"
)

LOST_TABLES_MESSAGE = (
    "the volume has a site (release, settings), but its database (site_database_name) is empty or missing: restore "
    "it (docs/restore.md), or import its dump; or, also if it was never installed, repeat with --data confirm={} to "
    "install a new site beside the old uploads"
)


def decide_unpack(site: SiteState | None, checksum: str | None, version: str | None = None) -> Verdict:  # noqa: PLR0911 (one return per case)
    """Decide whether to unpack the release, which happens only once and onto an empty volume.

    ``checksum`` and ``version`` describe the configured release. They are None if the settings name none.
    """
    if site is None or site.code is None:
        return refuse(f"cannot read the docroot: run {TaskHint('status')}")
    if not site.mounted:
        return refuse(f"the volume is not mounted at the docroot: run {TaskHint('gluster')} first")
    if site.code == "foreign":
        return refuse(
            "the volume has files that pyinfra-webha did not put there: move them away, "
            "and name your own code in site_source"
        )
    if site.code == "complete" and site.unmarked and site.settings == "ours" and site.made:
        return Verdict(Action.MARK, f"the release on the volume has lost its mark, {RELEASE_MARKER}")
    advice = f"to update, run {TaskHint('site')}"
    if site.code == "complete" and checksum is not None and site.release not in (checksum, None):
        reason = f"the volume has the release {site.release}, but the settings name {checksum}"
        return Verdict(Action.OTHER, f"{reason}: {advice}")
    if site.code == "complete" and version is not None and site.version not in (version, None):
        return Verdict(Action.OTHER, f"the volume has Drupal {site.version}, but drupal_version is {version}: {advice}")
    if site.code == "complete":
        return Verdict(Action.NOTHING, "the release is on the volume")
    reason = "no release on the volume" if site.code == "none" else "unpacking was interrupted"
    return Verdict(Action.UNPACK, reason)


def find_site_problems(site: SiteState, root: str) -> list[Problem]:
    """Return the problems of a site whose state could be read, each with its remedy."""
    step = TaskHint("drupal")
    if interruption := find_interruption(site):
        return [interruption]
    if missing_part := _find_missing_part(site):
        return [missing_part]
    problems, was_deployed = [], site.release is not None or site.unmarked
    if site.mounted and site.settings == "absent" and was_deployed:
        problems.append(build_problem("site-incomplete", "the site's settings.php is gone", step))
    if site.unmarked and site.settings == "ours":
        text = f"{root}/{RELEASE_MARKER} is gone, so readiness no longer tries a write"
        problems.append(build_problem("settings-differ", text, step))
    if site.writable and was_deployed:
        text = f"code in the docroot is writable by the site ({', '.join(site.writable)})"
        command = _build_code_protection_command(root, APPS[site.app or "drupal"].shared)
        problems.append(build_problem("code-writable", text, command, f'"{command}" on that node, then run {step}'))
    return problems


def _build_code_protection_command(root: str, shared: str) -> str:
    """Return the command that gives a site's code to root, on the volume and on the node's disk.

    It skips the uploads, the sessions, the other sites, and the folders that keep the sites apart. It also skips links,
    because chmod would follow them into those places.
    """
    data = f"-path {root}/{shared} -o -path '{root}/.webha-*' ! -path '{root}/.webha-release*'"
    writable = f"! -type l ! -perm {FENCE_MODE:o} '(' ! -user root -o -perm /go+w ')'"
    actions = "-exec chown -h root {} + -exec chmod go-w {} +"
    return f"find {root} {get_local_dir(root)} '(' {data} ')' -prune -o {writable} {actions}"


def find_interruption(site: SiteState) -> Problem | None:
    """Return the restore, copy or import that has not finished, if there is one."""
    if site.replacement:
        advice = f"to finish it, run {site.replacement.remedy}"
        return build_problem("site-interrupted", site.replacement.cause, site.replacement.command, advice)
    if site.importing:
        command = TaskHint("import_site")
        advice = f"run {command} again, with the same files"
        return build_problem("site-interrupted", "an import of the site was interrupted", command, advice)
    return None


def _find_missing_part(site: SiteState) -> Problem | None:
    step = TaskHint("drupal")
    if site.code != "complete":
        return build_problem("site-incomplete", f"the code on the volume is {site.code}", step)
    if site.has_lost_tables:
        text = "the site is not installed, or its database was emptied"
        return build_problem("site-incomplete", text, step, f"import its dump, or run {step}")
    if not site.is_installed:
        return build_problem("site-incomplete", "the site is not installed", step)
    return None


def decide_install(site: SiteState | None, confirm: str | None = None) -> Verdict:  # noqa: PLR0911 (one return per case)
    """Decide whether to run the installer.

    It runs only if a reachable primary component reports the database as empty, or as partly filled by an interrupted
    run of the installer.

    ``confirm`` is the value that ``--data confirm=`` must have if the volume already holds a site. It is None if the
    user has confirmed, or if nothing is to be installed.
    """
    if site is None or not site.primary or site.tables is None:
        return refuse(
            "cannot tell whether a site exists: the database is not in a reachable primary component. Run "
            f"{TaskHint('status')}"
        )
    if site.interruption:
        return refuse(site.interruption)
    if site.has_foreign_tables:
        return refuse(FOREIGN_TABLES_MESSAGE.format(site.tables))
    if site.settings == "foreign":
        return Verdict(Action.NOTHING, "settings.php is not from pyinfra-webha: the site is left to its owner")
    if site.code != "complete":
        return refuse(
            "no complete release of the site's code is on the volume, so there is nothing to install from: run "
            f"{TaskHint('site')}"
        )
    if not site.database:
        return refuse("the site's database does not exist")
    if site.installing:
        return Verdict(Action.INSTALL, "an installation was interrupted")
    if site.tables:
        return Verdict(Action.NOTHING, f"a site is installed ({site.tables} tables)")
    if site.has_lost_tables and confirm is not None:
        return refuse(LOST_TABLES_MESSAGE.format(confirm))
    return Verdict(Action.INSTALL, "the database is empty")


def build_trusted_host_patterns(literals: Sequence[str], patterns: Sequence[str]) -> list[str]:
    """Return Drupal's ``trusted_host_patterns``: the escaped ``literals``, then the ``patterns``."""
    escapes = str.maketrans({char: f"\\{char}" for char in ".-+[]"})
    escaped = [f"^{literal.translate(escapes)}$" for literal in dict.fromkeys(literals) if literal]
    return [*escaped, *patterns]


def find_data_conflicts(
    sites: Mapping[str, SiteState | None], root: str, confirm: str | None = None, app: str = "drupal"
) -> list[str]:
    """Return a message for each conflict between the existing data and the site to deploy.

    These are conflicts: the mounted volume holds files that are neither a managed release nor an unmanaged site; the
    database holds foreign tables; the database lacks the tables of the site on the volume (``confirm`` as in
    :func:`decide_install`); the volume holds an application other than ``app``.
    """
    readable = {name: site for name, site in sites.items() if site is not None}
    unknown_text = f"cannot read {root} and the database: run {TaskHint('status')}"
    messages = [f"{name}: {unknown_text}" for name in sites if name not in readable]
    is_managed = any(site.is_managed for site in readable.values())
    foreign_sites = [site for site in readable.values() if site.has_foreign_tables]
    if foreign_sites and not is_managed:
        messages.append(FOREIGN_TABLES_MESSAGE.format(foreign_sites[0].tables))
    messages += find_app_mismatches(sites, app, root) + find_manual_changes(sites, root, app)
    if confirm is not None and any(site.has_lost_tables for site in readable.values()):
        messages.append(LOST_TABLES_MESSAGE.format(confirm))
    foreign_nodes = [name for name, site in readable.items() if site.mounted and site.code == "foreign"]
    if foreign_nodes:
        messages.append(
            f"the volume at {root} has files that pyinfra-webha did not put there (seen from "
            f"{', '.join(foreign_nodes)}): move them away, and name your own code in site_source"
        )
    return messages


def find_app_mismatches(sites: Mapping[str, SiteState | None], app: str, root: str = "") -> list[str]:
    """Return a message if the volume holds an application other than the configured ``app``.

    Nodes that do not report an application are ignored.
    """
    found_apps = {site.app for site in sites.values() if site is not None and site.mounted and site.app is not None}
    other_apps = found_apps - {app}
    if further_name := get_further_name(root):
        erase_command = TaskHint("erase_site", site=further_name)
        remedy = f"(remove it from further_sites, run {TaskHint('deploy')}, and then {erase_command})"
    else:
        remedy = f"({TaskHint('reset', confirm='CLUSTER', layer='vip,drupal')}), which also erases any further sites"
    return [
        f"the volume has a {APPS[other_app].title} site, but the setting app is {app!r}, and a site cannot be "
        f"converted: restore app, or erase the site and its database {remedy}"
        for other_app in sorted(other_apps)
    ]


def find_manual_changes(sites: Mapping[str, SiteState | None], root: str, app: str) -> list[str]:
    """Return messages if the application was unpacked by hand or its settings file was replaced.

    Both are allowed for Drupal, so this applies only to the other applications.
    """
    if app == "drupal":
        return []
    messages = []
    mounted_sites = [site for site in sites.values() if site is not None and site.mounted]
    if any(site.code == "complete" and site.release is None and not site.unmarked for site in mounted_sites):
        messages.append(
            f"the volume at {root} has code that pyinfra-webha did not put there: "
            "move it away and set site_source to it, so that it becomes a release"
        )
    if any(site.settings == "foreign" for site in mounted_sites):
        messages.append(
            f"{root}/{APPS[app].settings} was replaced or has lost its first lines: move it away, "
            "and put your own settings beside it (docs/applications.md, WordPress)"
        )
    return messages


def describe_unmanaged_site(name: str, site: SiteState | None, database: str, root: str, is_managed: bool) -> list[str]:
    """Return a message for each unmanaged part of the site, on the volume or in the database.

    ``is_managed`` means that there is other proof that the database is managed.
    """
    if site is None:
        return [f"{name}: cannot read the docroot {root} and the database {database}: run {TaskHint('status')}"]
    messages = []
    if site.mounted and (site.code == "foreign" or (site.code == "complete" and site.release is None)):
        messages.append(
            f"{name}: the volume at {root} has a site that pyinfra-webha did not put there: move it away first"
        )
    elif site.mounted and site.settings == "foreign":
        messages.append(
            f"{name}: {root}/{APPS[site.app or 'drupal'].settings} is not from pyinfra-webha: save the site "
            f"({TaskHint('export_site', to='FOLDER')}), then move that file to another folder"
        )
    if site.database and site.tables and not (site.made or is_managed):
        messages.append(
            f"{name}: the database {database} has {site.tables} tables and was not made by pyinfra-webha: dump it, "
            "and drop it yourself"
        )
    return messages
