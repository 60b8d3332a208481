"""Fetch a cluster's record and secrets into the working directory. The functions return their reports as lines.

They raise ConsoleError if a node or the repository fails, and ValueError if they refuse.
"""

import runpy
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any

from webha.console import ssh
from webha.console.cluster import Cluster
from webha.console.repository import RepositoryReader
from webha.deployment import fetched_secrets, live_secrets, migrations, node_files, rebuild, record
from webha.deployment import values as flat
from webha.deployment.record import Record
from webha.deployment.secret_check import merge_node_secrets
from webha.ground.manifest import MANAGED_HEADER
from webha.ground.package_data import DATA_ROOT
from webha.secrets import credentials, keys
from webha.settings.folder import InventoryEntry
from webha.settings.schema import Settings
from webha_node.backup.record import DEPLOYMENT_FILE_NAME, FILES_DIR_NAME, MACHINE_DIR_NAME, OWNER_FILES_FILE_NAME
from webha_node.backup.repository import RestorePoint

Confirmation = Callable[[list[str]], None]  # shows the lines, and raises an error unless the user accepts them


def build_login(host: str, port: int | None, user: str | None) -> ssh.Login:
    """Return the login that a new folder's inventory would have for a host."""
    data = runpy.run_path(str(DATA_ROOT / "inventory.py"))["_login"] | {"ssh_port": port}
    if user:
        data |= {"ssh_user": user, "_sudo": user != "root"}
    return ssh.Login(host, data)


def pull_from_node(login: ssh.Login, ssh_user: str | None, confirm: Confirmation) -> list[str]:
    """Create a folder from one node. No other host is contacted."""
    found = _read_record(login)
    if found is None:
        raise ValueError(
            f"{login.name} has no record of its settings, which deploys write from version 0.6.0 on. Try another "
            "node, or create the folder with webha init and run webha pull in it to fetch the secrets (docs/rebuild.md)"
        )
    plan = rebuild.plan_folder(found, {})
    addresses = ssh.run_private_script(login, "ip -o address show")
    name = next((node.name for node in plan.nodes if f" {node.address}/" in addresses), None)
    if name is None:
        raise ValueError(f"{login.name} has none of the addresses in its record, so it is no node now: try another")
    live = _read_secrets(login, name, plan.settings)
    if keys.OWN_SITE_FILE in live:
        plan = rebuild.use_fetched_certificate(plan)
    confirm(rebuild.describe_plan(plan))
    rebuild.write_folder(plan, ssh_user)
    report = fetched_secrets.store_secrets(live, plan.settings)
    tasks = [*rebuild.list_remaining_tasks(plan), *fetched_secrets.list_unavailable_secrets(live, plan.settings)]
    return [*report, *_format_tasks(tasks)]


def pull_secrets(cluster: Cluster) -> list[str]:
    """Bring an existing folder's secrets up to date, and show in which settings it differs."""
    with ThreadPoolExecutor() as pool:
        jobs = [(login, pool.submit(_read_record, login)) for login in cluster.logins]
    report = [str(job.exception()) for _, job in jobs if job.exception()]
    records = {login.name: job.result() for login, job in jobs if not job.exception()}
    if not records:
        raise ssh.ConsoleError("\n".join(report))
    newest = record.select_newest(records.values())
    all_settings = [cluster.settings, *([rebuild.plan_folder(newest, {}).settings] if newest else [])]
    live = merge_node_secrets(_read_secrets(cluster.get_login(name), name, *all_settings) for name in records)
    if not live:
        raise ValueError("the nodes hold no secrets, so nothing is deployed on them yet: check inventory.py")
    report += fetched_secrets.store_secrets(live, cluster.settings, newest)
    if newest:
        report += _describe_settings(cluster, newest)
    return [*report, *_format_tasks(fetched_secrets.list_unavailable_secrets(live, cluster.settings))]


def pull_from_repository(
    nodes: Sequence[InventoryEntry], ssh_user: str | None, given: dict[str, Any], confirm: Confirmation
) -> list[str]:
    """Create a folder for new ``nodes`` from the newest restore point. ``given`` has the settings that locate it."""
    login = build_login(nodes[0].ssh_host or nodes[0].address, nodes[0].ssh_port, ssh_user)
    reader = RepositoryReader(login, given["backup_target"], Settings(given))
    reader.install_restic()
    points = _select_cluster(reader.list_points(), given.get("cluster_name"))
    names = (DEPLOYMENT_FILE_NAME, OWNER_FILES_FILE_NAME)
    found = record.parse_files({name: reader.read_file(points[-1], f"{MACHINE_DIR_NAME}/{name}") for name in names})
    if found is None:
        raise ValueError(
            f"the newest restore point, {points[-1].id}, has no record of the settings, which deploys write from "
            "version 0.6.0 on. Create the folder with webha init, enter the settings, and run webha restore "
            "(docs/rebuild.md)"
        )
    plan = rebuild.plan_folder(migrations.migrate_record(found), given, nodes)
    confirm([f"From the restore point {points[-1].id} of {points[-1].utc_time}.", *rebuild.describe_plan(plan)])
    tasks = _fetch_salts(reader, points, plan.settings)
    rebuild.write_folder(plan, ssh_user)
    tasks += rebuild.list_remaining_tasks(plan)
    tasks.append(
        "The restore generates a new CA, and new passwords for the databases, staging sites and the status page. "
        "The sites' users keep their passwords."
    )
    return _format_tasks(tasks)


def _read_record(login: ssh.Login) -> Record | None:
    found = node_files.parse_deployment(ssh.run_private_script(login, node_files.DEPLOYMENT_QUERY)).record
    return found.include_progress() if found else None


def _read_secrets(login: ssh.Login, node: str, *all_settings: Settings) -> dict[str, str]:
    paths = {path for settings in all_settings for path in live_secrets.list_paths(settings, node)}
    texts = node_files.parse_files(ssh.run_private_script(login, node_files.build_files_query(paths)))
    return merge_node_secrets(live_secrets.parse_secrets(settings, node, texts) for settings in all_settings)


def _describe_settings(cluster: Cluster, newest: Record) -> list[str]:
    data = {login.name: login.data for login in cluster.logins}
    own = flat.collect_values({name: Settings(values) for name, values in data.items()}, data)
    lines = []
    for path in flat.list_differences(newest.values, own):
        author = f" (changed by {newest.authors[path]})" if path in newest.authors else ""
        deployed = flat.format_value(newest.values, path)
        local = flat.format_value(own, path)
        lines.append(f"    {path}: {local} here, {deployed} on the cluster{author}")
    if not lines:
        return ["The inventory and the settings are the deployed ones."]
    return ["These settings differ, and were left as they are:", *lines]


def _select_cluster(points: list[RestorePoint], requested: str | None) -> list[RestorePoint]:
    clusters = sorted({point.cluster for point in points})
    if not clusters:
        raise ValueError("the repository has no restore point: check --backup-target")
    if requested not in clusters and (requested or len(clusters) > 1):
        raise ValueError(
            f"the repository has the clusters {', '.join(map(repr, clusters))}: name one with --cluster-name"
        )
    return [point for point in points if requested in (None, point.cluster)]


def _fetch_salts(reader: RepositoryReader, points: list[RestorePoint], settings: Settings) -> list[str]:
    """Store each site's salt, with which its users stay logged in. Return advice for the sites without a point."""
    advice = []
    for site in settings.sites:
        own_points = [point for point in points if point.site == site.name and point.is_regular]
        if not own_points:
            advice.append(
                f"The site {site.name} has no restore point: take it out of further_sites until the others are back."
            )
            continue
        for file in live_secrets.list_settings_files(site.app):
            text = reader.read_file(own_points[-1], f"{FILES_DIR_NAME}/{file}")
            if MANAGED_HEADER in text:
                with suppress(ValueError):  # the restore generates a salt then
                    salt = f"{live_secrets.parse_salt(text)}\n"
                    credentials.read_or_create_secret_file(site.get_secret_name("drupal_hash_salt"), partial(str, salt))
                break
    return advice


def _format_tasks(tasks: list[str]) -> list[str]:
    return ["", "What could not be fetched:", *(f"  - {task}" for task in tasks)] if tasks else []
