"""The MariaDB Galera layer: one database replicated across all nodes (§2.1 of the how-to).

Its state and decision modules do not depend on pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("galera")
