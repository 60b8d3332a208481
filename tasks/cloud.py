"""Set up the virtual IP in OpenStack, from the control machine (§2.3.3 of the how-to).

Manages a port for the virtual IP, the nodes' allowed address pairs and the floating IP.
"""

from webha.cloud import operations as cloud
from webha.run import arguments, context, summary
from webha.steps import cloud_ports

context.validate_settings()
data = context.get_settings()
cloud_name = data.openstack_cloud

if cloud_name is None:
    if arguments.get_deploy_files() == ["cloud.py"]:
        summary.add_deploy_note("openstack_cloud is None: the OpenStack step is skipped.")
else:
    cloud_ports.prepare_ports()  # a whole deploy has done this before its network check
    desired = cloud_ports.read_desired_cloud()

    cloud.floating_ip(name="Cloud: floating IP", cloud_name=cloud_name, wanted=desired)

    cloud.remove_previous_vip(name="Cloud: former virtual IP removed", cloud_name=cloud_name, wanted=desired)
