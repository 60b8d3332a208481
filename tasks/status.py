"""Show the status of the whole stack on one screen.

The exit code is 0 only if every layer is healthy.

Options:
    --data report=FILE    also write the status as JSON
    --data html=FILE      also write the status as an HTML page
    --data recheck=True   compare the tables and files, search the code and check for updates now
"""

import time
from dataclasses import replace
from pathlib import Path

from pyinfra.context import host

from webha.deployment import run as deployment
from webha.run import context, login_errors, survey
from webha.site.served_files import list_served_writable_folders
from webha.status import brick_recheck, slow_checks
from webha.status.cloud import ProjectQuery
from webha.status.decisions import build_report
from webha.status.facts import STATUS_TIMEOUT_SECONDS, Status
from webha.status.html_page import build_status_page
from webha.status.plots import read_last_day
from webha.status.screen import print_report_and_exit, require_writable_files
from webha.status.site_queries import (
    add_further_sites,
    list_sites_to_recheck,
    repeat_slow_checks,
    start_further_site_queries,
)
from webha.status.state import ExpectedStack
from webha_node.monitor.page.markup import render_status_page

data = context.get_settings()
if data.further_sites is not None:
    context.validate_settings()
require_writable_files(data.report, data.html)
if context.is_cluster_node():
    deployment.start_status()
    data = context.get_settings()
    if data.recheck:
        brick_recheck.compare_bricks_now()
    start_further_site_queries(host.name, data)
nodes = context.load_inventory_nodes()
cloud_query = context.get_run().get_part(ProjectQuery)
node_index = [node.name for node in nodes].index(host.name) if context.is_cluster_node() else 0
node_states = survey.collect_from_nodes(
    Status(),
    STATUS_TIMEOUT_SECONDS + 3,
    vip=data.active_address,
    brick=data.gluster_brick,
    root=data.volume_mount,
    volume=data.gluster_volume,
    health_port=data.health_port,
    database=data.site.database,
    user=data.site.user,
    backup=data.repository,
    https=None if data.https == "off" else data.server_name,
    neighbour=nodes[(node_index + 1) % len(nodes)].address,
    turn=node_index,
    interface=data.active_interface,
    active_port=data.active_url_port,
    acme=data.https == "acme",
    folders=list_served_writable_folders(data),
    peers=True,
    max_age=slow_checks.MAX_AGE_SECONDS,
)

if node_states is not None:
    node_states = add_further_sites(node_states)
    names = tuple(node.name for node in nodes)
    absent = [name for name in names if not node_states.get(name)]
    login_errors.examine_sessions(map(host.state.inventory.get_host, absent))
    expected = ExpectedStack(names, data, login_errors.get_advice(names), cloud_query.find_problems(absent))
    status_report = build_report(node_states, expected)
    for site_name in list_sites_to_recheck(status_report, data):
        node_states = repeat_slow_checks(node_states, data.by_site[site_name])
        status_report = build_report(node_states, expected)
    if data.html is not None:  # the page contains no secrets, so the user's default file mode is safe
        page = build_status_page(status_report, node_states, expected, time.time())
        page = replace(page, traffic=read_last_day(node_states, page.at))
        Path(data.html).write_text(render_status_page(page), encoding="utf-8")
    print_report_and_exit(status_report, data.report)
