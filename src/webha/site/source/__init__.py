"""Sources of the site's code: drupal.org, downloads, Composer projects and Debian's package."""
