"""Deployment of backups: restore points of the database and the files.

The state and decisions modules do not depend on pyinfra.
"""

from webha.deploys import of_task

deploy = of_task("backups")
