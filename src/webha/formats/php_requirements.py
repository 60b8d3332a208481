"""Read the oldest PHP version that a site's code accepts."""

import re

# Composer writes this file unless platform-check is off, and its autoloader then stops on an older PHP.
COMPOSER_CHECK = "vendor/composer/platform_check.php"
_DECLARATIONS = (
    rb"const MINIMUM_PHP = '(\d\d?)\.(\d\d?)",  # Drupal's core/lib/Drupal.php
    rb"\$required_php_version = '(\d\d?)\.(\d\d?)",  # WordPress's wp-includes/version.php
    rb"if \(!\(PHP_VERSION_ID >=? (\d\d?)(\d\d)\d\d\)\)",  # COMPOSER_CHECK
)


def parse_minimum_php(code: bytes) -> tuple[int, int] | None:
    """Return the major and minor version that a PHP file requires, or None if it declares none."""
    matches = (re.search(pattern, code) for pattern in _DECLARATIONS)
    return next(((int(match[1]), int(match[2])) for match in matches if match), None)
