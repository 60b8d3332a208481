"""The answers of updates.drupal.org, for the stand-in in tests/publishers.py.

They have the fields of tests/unit/site/source/current.xml, and those that Drupal's update module reads in
ProjectRelease.php, ProjectCoreCompatibility.php and update.compare.inc.
"""

from xml.sax.saxutils import escape

_DECLARATION = '<?xml version="1.0" encoding="utf-8"?>\n'


def format_drupal_feed(name: str, branches: str, *releases: str, status: str = "published") -> str:
    """Return a project's list of releases, newest first.

    A release is its version, which ends in ! if it is insecure, and optionally a space and its ``core_compatibility``.
    """
    return (
        f'{_DECLARATION}<project xmlns:dc="http://purl.org/dc/elements/1.1/"><title>{name}</title>'
        f"<short_name>{name}</short_name><dc:creator>example</dc:creator>"
        f"<type>project_{'core' if name == 'drupal' else 'module'}</type>"
        f"<supported_branches>{branches}</supported_branches><project_status>{status}</project_status>"
        f"<link>https://www.drupal.org/project/{name}</link>"
        f"<releases>{''.join(_format_release(name, release) for release in releases)}</releases></project>"
    )


def format_missing_project(name: str) -> str:
    """Return the answer for a name that is not a project. Its HTTP status is 200."""
    return f"{_DECLARATION}<error>No release history was found for the requested project ({name}).</error>"


def _format_release(name: str, release: str) -> str:
    marked_version, _, compatibility = release.partition(" ")
    version = marked_version.rstrip("!")
    url = f"https://ftp.drupal.org/files/projects/{name}-{version}.tar.gz"
    kinds = ("Bug fixes", "Insecure") if marked_version.endswith("!") else ("Bug fixes",)
    terms = "".join(f"<term><name>Release type</name><value>{kind}</value></term>" for kind in kinds)
    return (
        f"<release><name>{name} {version}</name><version>{version}</version><tag>{version}</tag>"
        f"<status>published</status><release_link>https://www.drupal.org/project/{name}/releases/{version}"
        f"</release_link><download_link>{url}</download_link><date>1788364800</date>"
        f"<files><file><url>{url}</url><archive_type>tar.gz</archive_type><md5>{'0' * 32}</md5></file></files>"
        f'<terms>{terms}</terms><security covered="1">Covered by Drupal\'s security advisory policy</security>'
        + (f"<core_compatibility>{escape(compatibility)}</core_compatibility>" if compatibility else "")
        + "</release>"
    )
