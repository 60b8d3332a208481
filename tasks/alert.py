"""Send a test alert from each node to alert_mail and alert_url, and show the responses.

See docs/alerts.md.
"""

from pyinfra import local

from webha.alerts import operations
from webha.replace.absence import tolerate_absent_nodes
from webha.run import context

tolerate_absent_nodes()

local.include("tasks/watch.py")

if context.is_cluster_node():
    operations.send_test_alert(
        name="Alert: test message from each node",
        nodes=context.list_run_names(),
        _if=context.is_first_node,
    )
