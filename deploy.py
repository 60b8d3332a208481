"""Turn three bare Debian machines into a highly available web server, or apply changed settings.

The steps follow the how-to. A second run changes nothing. See docs/install.md.

Options:
    --data check_pages=False    change PHP even if a page that worked before then fails
    --data force=True           lose settings of an old wp-config.php, or a removed site's unsent mail
    --data revert=NAME,NAME     confirm going back to settings or secrets that another folder has replaced
"""

from pyinfra import local

local.include("tasks/guards.py")
local.include("tasks/hosts.py")
local.include("tasks/firewall.py")
local.include("tasks/network.py")
local.include("tasks/packages.py")
local.include("tasks/galera.py")
local.include("tasks/apache.py")
local.include("tasks/cluster.py")
local.include("tasks/gluster.py")
local.include("tasks/drupal.py")
local.include("tasks/backups.py")
local.include("tasks/watch.py")
local.include("tasks/metrics.py")
local.include("tasks/vip.py")
