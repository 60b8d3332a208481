"""The whole highly available web server, a layer a line. Operations of your own may stand between them."""

from pyinfra.operations import files

from webha import alerts, apache, backup, cluster, deploys, firewall, galera, gluster, hosts, metrics, site, vip

deploys.guards()
hosts.deploy()
firewall.deploy()
deploys.network()
deploys.packages()
galera.deploy()
apache.deploy()
cluster.deploy()
gluster.deploy()
site.deploy()
backup.deploy()
alerts.deploy()
metrics.deploy()

files.directory(name="Somewhere for our own reports", path="/srv/reports")

vip.deploy()
