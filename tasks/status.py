"""Show the status of the whole stack on one screen.

The exit code is 0 only if every layer is healthy.

Options:
    --data report=FILE    also write the status as JSON
    --data html=FILE      also write the status as an HTML page
"""

import time
from pathlib import Path

from pyinfra.context import host

from webha.run import context, survey
from webha.status.decisions import report
from webha.status.facts import SECONDS, Status
from webha.status.page import page
from webha.status.screen import refuse_unwritable, show
from webha.status.state import Expected
from webha_node.page.markup import written

data = context.settings()
refuse_unwritable(data.report, data.html)
nodes = context.described()
node_index = [node.name for node in nodes].index(host.name) if context.on_a_node() else 0
node_states = survey.look(
    Status(),
    SECONDS + 3,
    vip=data.vip,
    brick=data.gluster_brick,
    root=data.drupal_root,
    volume=data.gluster_volume,
    health_port=data.health_port,
    database=data.drupal_db,
    user=data.drupal_db_user,
    backup=data.backup_target,
    https=None if data.https == "off" else data.server_name,
    neighbour=nodes[(node_index + 1) % len(nodes)].address,
    turn=node_index,
)

if node_states is not None:
    expected = Expected(tuple(node.name for node in nodes), data)
    status_report = report(node_states, expected)
    if data.html is not None:  # the page contains no secrets, so the user's default file mode is safe
        Path(data.html).write_text(written(page(status_report, node_states, expected, time.time())), encoding="utf-8")
    show(status_report, data.report)
