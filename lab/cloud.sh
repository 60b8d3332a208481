# Run once on the cloud's node, as root: Debian's own Keystone, and Neutron with ML2/OVN on a single chassis.
set -eu
address=$1 password=$2
export DEBIAN_FRONTEND=noninteractive
printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
chmod 755 /usr/sbin/policy-rc.d
apt-get -q update
apt-get -q -y --no-install-recommends install keystone neutron-api mariadb-server python3-pymysql \
    ovn-central ovn-host openvswitch-switch ethtool
rm /usr/sbin/policy-rc.d

set_in() { # FILE SECTION/KEY/VALUE...
    python3 - "$@" <<'PYTHON'
import configparser
import sys

path, *settings = sys.argv[1:]
file = configparser.RawConfigParser(strict=False, allow_no_value=True)
file.optionxform = str
file.read(path)
for setting in settings:
    section, key, value = setting.split("/", 2)
    if section != "DEFAULT" and not file.has_section(section):
        file.add_section(section)
    file.set(section, key, value)
with open(path, "w") as out:
    file.write(out)
PYTHON
}
database() { echo "database/connection/mysql+pymysql://$1:$password@localhost/$1?unix_socket=/run/mysqld/mysqld.sock"; }

systemctl start mariadb
for name in keystone neutron; do
    mariadb -e "CREATE DATABASE $name CHARACTER SET utf8mb4; GRANT ALL ON $name.* TO $name@localhost IDENTIFIED BY '$password'"
done
set_in /etc/keystone/keystone.conf "$(database keystone)" cache/enabled/true cache/backend/dogpile.cache.memory
set_in /etc/neutron/neutron.conf "$(database neutron)" \
    DEFAULT/core_plugin/ml2 DEFAULT/service_plugins/ovn-router DEFAULT/transport_url/fake:// DEFAULT/auth_strategy/keystone \
    DEFAULT/notify_nova_on_port_status_changes/false DEFAULT/notify_nova_on_port_data_changes/false \
    "keystone_authtoken/www_authenticate_uri/http://$address:5000" "keystone_authtoken/auth_url/http://$address:5000" \
    keystone_authtoken/auth_type/password keystone_authtoken/region_name/lab keystone_authtoken/username/neutron "keystone_authtoken/password/$password" \
    keystone_authtoken/project_name/service keystone_authtoken/project_domain_name/Default \
    keystone_authtoken/user_domain_name/Default
set_in /etc/neutron/plugins/ml2/ml2_conf.ini ml2/type_drivers/flat,geneve ml2/tenant_network_types/geneve \
    ml2/mechanism_drivers/ovn ml2/extension_drivers/port_security ml2_type_flat/flat_networks/external \
    ml2_type_geneve/vni_ranges/1:1000 ml2_type_geneve/max_header_size/38 securitygroup/enable_security_group/true \
    ovn/ovn_nb_connection/tcp:127.0.0.1:6641 ovn/ovn_sb_connection/tcp:127.0.0.1:6642
sed -i 's/^processes = .*/processes = 2/' /etc/neutron/neutron-api-uwsgi.ini
# Keystone's cache is in the memory of its process. A second process would keep serving an outdated service catalog.
sed -i 's/^processes = .*/processes = 1/' /etc/keystone/keystone-uwsgi.ini

# The userspace datapath needs no kernel module, and a container cannot load one.
ln -sf /bin/true /usr/share/openvswitch/scripts/ovs-kmod-ctl
systemctl start ovn-central openvswitch-switch
timeout 120 sh -c 'until ovn-nbctl show && ovn-sbctl show; do sleep 1; done' # the units do not wait for their sockets
ovn-nbctl set-connection ptcp:6641:127.0.0.1
ovn-sbctl set-connection ptcp:6642:127.0.0.1
ovs-vsctl set-manager ptcp:6640:127.0.0.1 -- add-br br-ex -- set bridge br-ex datapath_type=netdev \
    -- set open . external_ids:hostname=cloud external_ids:ovn-remote=tcp:127.0.0.1:6642 \
    external_ids:ovn-encap-type=geneve external_ids:ovn-encap-ip=127.0.0.1 external_ids:ovn-bridge-datapath-type=netdev \
    external_ids:ovn-bridge-mappings=external:br-ex external_ids:ovn-cms-options=enable-chassis-as-gw
systemctl start ovn-host

su -s /bin/sh keystone -c 'keystone-manage db_sync'
keystone-manage fernet_setup --keystone-user keystone --keystone-group keystone
keystone-manage credential_setup --keystone-user keystone --keystone-group keystone
keystone-manage bootstrap --bootstrap-password "$password" --bootstrap-region-id lab \
    --bootstrap-public-url "http://$address:5000/v3" --bootstrap-internal-url "http://$address:5000/v3" \
    --bootstrap-admin-url "http://$address:5000/v3"
su -s /bin/sh neutron -c 'neutron-db-manage --config-file /etc/neutron/neutron.conf \
    --config-file /etc/neutron/plugins/ml2/ml2_conf.ini upgrade heads'
systemctl start keystone neutron-api
