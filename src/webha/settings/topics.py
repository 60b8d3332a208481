"""The order in which docs/data.md and ``webha settings`` present the settings."""

# The settings that most owners need, by task.
COMMON_SETTINGS = {
    "Set up the cluster": ("cluster_name", "vip", "vip_netmask", "ssh_sources", "openstack_cloud", "floating_ip"),
    "Name the site": ("server_name", "server_aliases", "https", "site_title", "site_admin_mail"),
    "Deploy your code": ("app", "site_source", "site_ref", "site_build", "site_install", "further_sites"),
    "Adjust PHP and Apache": ("php_settings", "php_extensions", "apache_rules", "writable_folders"),
    "Send mail and alerts": ("site_mail_relay", "site_mail_user", "alert_mail", "alert_url"),
    "Keep backups": ("backup_target", "backup_keep"),
}
# The settings whose defaults suit nearly every cluster: package lists, timers, and the daemons' own options.
INTERNAL_SETTINGS = (
    "nodes_group",
    "control_group",
    "failovers",
    "firewall_packages",
    "galera_packages",
    "galera_cluster_name",
    "wsrep_sst_method",
    "wsrep_slave_threads",
    "wsrep_provider_options",
    "apache_packages",
    "apache_threads",
    "health_port",
    "render_port",
    "cluster_packages",
    "corosync_token",
    "corosync_token_coefficient",
    "corosync_crypto_cipher",
    "corosync_crypto_hash",
    "corosync_port",
    "vip_monitor_interval",
    "apache_monitor_interval",
    "apache_timeouts",
    "vip_timeouts",
    "resource_defaults",
    "cluster_properties",
    "gluster_packages",
    "gluster_volume",
    "gluster_options",
    "gluster_mount_options",
    "drupal_feed",
    "drupal_releases",
    "wordpress_downloads",
    "backup_packages",
)
LISTED_SETTINGS = frozenset(INTERNAL_SETTINGS).union(*COMMON_SETTINGS.values())
