"""Deployment of backups: restore points of the database and the files.

The state and decisions modules do not depend on pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("backups")
