"""OpenStack resources for the virtual IP: its port, address pairs and floating IP (how-to §2.3.3).

The typed state and the decisions in this package are independent of pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("cloud")
