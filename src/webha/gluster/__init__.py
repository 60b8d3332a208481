"""The GlusterFS layer: the replicated volume mounted at the docroot (§2.4 of the how-to).

Its state and decision modules do not depend on pyinfra.
"""

from webha.deploys import of_task
from webha.gluster.state import mount_unit as mount_unit  # re-exported for tests/lab

deploy = of_task("gluster")
