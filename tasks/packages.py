"""Install the Debian packages of all steps at once, without starting any daemon.

This saves running apt and dpkg once for each step.
"""

from pyinfra.context import host

from webha.apache.tier import read_web_tier
from webha.machine import operations as node
from webha.machine import packages
from webha.machine.repository import repository
from webha.run import context

if context.on_a_node():
    context.nodes()  # stops on invalid settings, an unreachable node, or a lock held by another run
    data = context.settings()

    if data.mariadb_repository:
        repository(name="Packages: MariaDB's apt repository", **packages.mariadb_repository(data, context.codename()))

    handler = read_web_tier(data).get_handler_to_install(host.name)

    node.packages(name="Packages: all steps' packages", names=packages.of_deploy(data, handler))
