"""Apache with PHP on every node (§2.2).

The typed state and the decision logic in this package do not depend on pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("apache")
