"""The document from beginning to end: three bare Debian machines become its highly available web server."""

from pyinfra import local

from webha.cluster import election
from webha.galera import last_join

local.include("tasks/guards.py")
local.include("tasks/hosts.py")
local.include("tasks/firewall.py")
local.include("tasks/packages.py")
last_join.leave_to_the_site()  # the last two databases join while Apache, Pacemaker and the volume are made
local.include("tasks/galera.py")
local.include("tasks/apache.py")
election.defer_wait_to_last_step()  # Pacemaker elects its coordinator while the volume and the site are made
local.include("tasks/cluster.py")
local.include("tasks/gluster.py")
local.include("tasks/drupal.py")
local.include("tasks/backups.py")
local.include("tasks/watch.py")
local.include("tasks/metrics.py")
local.include("tasks/vip.py")
