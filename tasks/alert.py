"""Send a test alert from each node to alert_mail and alert_url, and show the responses.

See docs/alerts.md.
"""

from pyinfra import local

from webha.alerts import operations
from webha.run import context

local.include("tasks/watch.py")

if context.is_cluster_node():
    operations.send_test_alert(
        name="Alert: test message from each node",
        nodes=[node.name for node in context.start_run()],
        _if=context.is_first_node,
    )
