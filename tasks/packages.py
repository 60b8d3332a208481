"""Install the Debian packages of all steps at once, without starting any daemon.

This saves running apt and dpkg once for each step. It runs apt-get update unless the package lists are recent.
"""

from webha.deployment import run as deployment
from webha.layers.lists import list_deploy_packages
from webha.machine import operations as machine
from webha.machine import packages
from webha.machine.repository import repository
from webha.run import context
from webha.steps.php_version import install_php_packages

if context.is_cluster_node():
    deployment.start_step("packages")  # stops on invalid settings, an unreachable node, or a lock held by another run
    data = context.get_settings()

    if data.mariadb_repository:
        repository(
            name="Packages: MariaDB's apt repository",
            **packages.build_mariadb_repository_arguments(data, context.get_debian_codename()),
        )

    machine.packages(name="Packages: all steps' packages", names=list_deploy_packages(data))

    install_php_packages("Packages", data)
