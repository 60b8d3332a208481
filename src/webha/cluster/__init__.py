"""The Corosync and Pacemaker layer: membership, quorum and resources (§2.3 of the how-to).

Its state and decision modules do not depend on pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("cluster")
