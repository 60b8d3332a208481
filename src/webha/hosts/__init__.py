"""Name resolution of all nodes through each node's /etc/hosts (how-to §2.1.2).

The typed state and the decisions in this package are independent of pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("hosts")
