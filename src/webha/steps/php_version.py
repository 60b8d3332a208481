"""Install the sites' PHP versions and extensions, and move each site to its version."""

from webha.apache import manifest, php_packages
from webha.apache.tier import list_web_nodes
from webha.ground.php_versions import PHP_VERSIONS
from webha.machine import operations as machine
from webha.machine.repository import repository, require_key_file
from webha.run import context, summary
from webha.settings.schema import Settings
from webha.site.update_commands import list_check_paths
from webha.upkeep import php_switch


def install_php_packages(step: str, data: Settings) -> None:
    """Add the operations for php_repository, php_version and php_extensions. They follow Debian's packages."""
    debian = context.get_debian_release()
    default = PHP_VERSIONS[debian]
    for warning in php_packages.find_package_list_warnings(data):
        summary.add_final_note(warning)

    other_versions = sorted({site.php_version or default for site in data.sites} - {default})
    if other_versions and not data.php_repository:
        summary.add_final_note(
            f"PHP {other_versions[0]} is not Debian's, and php_repository is None: unless you have added a repository "
            "to the nodes yourself, that PHP gets no security updates (docs/php.md)"
        )

    if data.php_repository:
        require_key_file("php_repository_key", data.php_repository_key)
        pin = php_packages.render_repository_pin(data.php_repository)
        machine.managed_files(name=f"{step}: Debian's PHP takes precedence", files=[pin])

        repository(
            name=f"{step}: PHP's apt repository",
            slug=php_packages.REPOSITORY_SLUG,
            uri=data.php_repository,
            suite=context.get_debian_codename(),
            key=str(data.php_repository_key),
            fingerprint=data.php_repository_fingerprint,
            setting="php_repository_fingerprint",
        )

    extras = [name.removeprefix("php-") for name in manifest.list_packages(data) if name.startswith("php-")]
    for settings in context.iterate_sites():
        version, site_step = settings.php_version or default, settings.site.name_step(step)
        if version != default:
            php_packages.php_packages(
                name=f"{site_step}: PHP {version}",
                version=version,
                required=php_packages.list_required_suffixes(settings),
                optional=extras,
            )
        elif suffixes := php_packages.list_extension_suffixes(settings.php_extensions):
            php_packages.php_packages(
                name=f"{site_step}: PHP's extensions", version=version, required=suffixes, is_default=True
            )


def set_starting_versions(debian: int) -> None:
    """Add the operations that choose the version of each site's PHP-FPM, before its first start on a node."""
    nodes, default = list_web_nodes(), PHP_VERSIONS[debian]
    for settings in context.iterate_sites():
        if _has_other_version(settings, default):
            php_switch.starting_php_version(
                name=f"{settings.site.name_step('Apache')}: PHP version to start with",
                site=settings.site_name,
                version=php_switch.choose_starting_version(nodes, settings.site_name, settings.php_version, default),
                default=default,
            )


def switch_versions(debian: int) -> None:
    """Add the operations that move each running site to its PHP version."""
    default = PHP_VERSIONS[debian]
    for settings in context.iterate_sites():
        if _has_other_version(settings, default):
            version = settings.php_version or default
            php_switch.php_version(
                name=f"{settings.site.name_step('Apache')}: PHP {version} on all nodes",
                site=settings.site_name,
                version=version,
                default=default,
                nodes=context.list_run_names(),
                check_paths=list_check_paths(settings),
                is_live=settings.site.staging_of is None,
                _if=context.is_first_node,
            )


def _has_other_version(data: Settings, default: str) -> bool:
    """Return True if the settings or any node give the site another PHP version than Debian's."""
    nodes = list_web_nodes()
    chosen = {data.php_version, *(node.chosen_php.get(data.site_name) for node in nodes)}
    # During an upgrade of Debian, the nodes run the PHP of different releases.
    running = {node.running_php.get(data.site_name) for node in nodes} - set(PHP_VERSIONS.values())
    return bool((chosen | running) - {None, default})
