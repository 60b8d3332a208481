"""The site (§2.5): its application, code source, releases, settings, import and export.

The decision logic in this package does not depend on pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("drupal")
