"""Install and configure Apache and PHP (§2.2 of the how-to).

Each site gets its own virtual host, Unix account and PHP-FPM. Another virtual host, on the loopback interface, answers
health checks. Pacemaker starts Apache.
"""

from pyinfra.context import host

from webha.apache import files, manifest, virtual_hosts
from webha.apache import operations as apache
from webha.apache.tier import read_removals
from webha.deployment import run as deployment
from webha.layers.lists import get_packages_by_layer
from webha.machine import operations as machine
from webha.machine.logs import log_directories
from webha.machine.resources import read_sizes
from webha.machine.sizing import describe_sizes
from webha.programs.values import install_programs
from webha.run import context, summary
from webha.site import preflight, upload_links
from webha.steps import https, object_cache, php, php_version, proxy, site_folders

if context.is_cluster_node():
    nodes = deployment.start_step("apache")
    data = context.get_settings()
    debian = context.get_debian_release()
    context.get_run().includes_apache_step = True  # later steps may rely on the sites' services

    # Compare the settings with what the nodes have. These checks change nothing.
    for settings in context.iterate_sites():
        preflight.require_same_application(settings)

    removals = read_removals(data)  # sites and services that have left the settings
    if context.is_first_node():
        upload_links.announce_foreign_links(data)  # symlinks among the uploads that Apache will not follow
    php.check_settings(data)
    certificate = files.load_site_certificate(data)
    custom_chain = https.read_custom_chain(data, certificate)

    # Choose the numbers of threads and workers from the node's memory and cores.
    sizes = read_sizes(data)
    summary.report_sizes(host.name, describe_sizes(sizes))

    # If render_on_all_nodes was turned off, only the active node runs PHP again, before PHP changes.
    proxy.stop_unwanted_sharing(data, removals)

    # §2.2.1: install Apache and PHP. Pacemaker starts Apache later, in tasks/vip.py.
    machine.packages(name="Apache: packages", names=get_packages_by_layer(data)["apache"])
    php_version.install_php_packages("Apache", data)
    log_directories(name="Apache: log folder", path=manifest.TMPFILES, task="apache", folders=manifest.TMPFILES_DIRS)
    install_programs("Apache", nodes)  # this package's helper programs, which later operations call

    # Give each site its own account and PHP-FPM, before Apache sends requests to it.
    php.create_site_accounts(data)
    php.remove_former_sites(data, removals)
    php.configure_site_php(data, sizes, debian)
    php.start_site_php(data)

    # Provide what else the virtual hosts refer to. HAProxy stands between Apache and PHP, and limits each client.
    machine.managed_files(name="Apache: health page, resource agent", files=files.render_failover_files(data))
    proxy.run_proxy(data, nodes, sizes)
    https.install_credentials(data, certificate, custom_chain)
    site_folders.prepare_web_roots()

    # Write the virtual hosts.
    configuration = virtual_hosts.build_sites_arguments(data, nodes, sizes, custom_chain)
    apache.sites(name="Apache: virtual hosts and modules", **configuration)

    # §2.3.4, and the second error of §3: systemd and Pacemaker must not both manage Apache. Afterwards the systemd unit
    # only serves to reload the Apache that Pacemaker runs.
    apache.hand_over_to_pacemaker(name="Apache: managed by Pacemaker, not systemd", health_port=data.health_port)

    apache.reload_apache(name="Apache: current configuration is active", health_port=data.health_port)

    # Apache now runs the new virtual hosts. The following changes had to wait for that.
    proxy.remove_unused_proxy(removals)
    object_cache.run_servers(data, sizes, debian)
    php.close_first_site(data)  # to other sites' accounts
    php.start_health_php(data, debian)
    php.activate_pending_changes(data)  # reload PHP-FPM and Apache if the lines above require it
    php_version.switch_versions(debian)
    site_folders.publish_writable_folders(data)  # link them, now that Apache runs no script in them
    https.configure_acme(data, nodes)

    # Remove what belongs to features that are off.
    php.remove_unused_blocks()  # firewall rules that kept a staging or quiet site from calling out
    php.remove_unused_files(data)
