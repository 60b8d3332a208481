"""The GlusterFS layer: the replicated volume mounted at the docroot (§2.4 of the how-to).

Its state and decision modules do not depend on pyinfra.
"""

from webha.deploys import create_task_deploy

deploy = create_task_deploy("gluster")
