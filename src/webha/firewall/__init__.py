"""The nftables firewall that controls network access to each node.

The typed state and the decisions in this package are independent of pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("firewall")
