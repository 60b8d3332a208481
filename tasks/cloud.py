"""Set up the virtual IP in OpenStack, from the control machine (§2.3.3 of the how-to).

Manages a port for the virtual IP, the nodes' allowed address pairs and the floating IP.
"""

from webha.cloud import operations as cloud
from webha.cloud.decisions import build_desired_cloud
from webha.run import arguments, context, summary

context.validate_settings()
data = context.get_settings()
cloud_name = data.openstack_cloud

if cloud_name is None:
    if arguments.get_deploy_files() == ["cloud.py"]:
        summary.add_deploy_note("openstack_cloud is None: the OpenStack step is skipped.")
else:
    context.require_control_host()
    desired = build_desired_cloud(data, context.load_inventory_nodes())

    cloud.vip_port(name="Cloud: port for the virtual IP", cloud_name=cloud_name, wanted=desired)

    cloud.address_pairs(name="Cloud: virtual IP allowed on every port", cloud_name=cloud_name, wanted=desired)

    if desired.security_group is not None:
        cloud.security_group(name="Cloud: security group", cloud_name=cloud_name, wanted=desired)

        cloud.attach_security_group(name="Cloud: security group on every port", cloud_name=cloud_name, wanted=desired)

    cloud.floating_ip(name="Cloud: floating IP", cloud_name=cloud_name, wanted=desired)

    cloud.remove_previous_vip(name="Cloud: former virtual IP removed", cloud_name=cloud_name, wanted=desired)
