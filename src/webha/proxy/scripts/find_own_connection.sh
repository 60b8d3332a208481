#!/bin/sh
# Print the settings file, if any, through which a site chooses its own database server or object cache.
# $SETTINGS: the site's main settings file
folder=${SETTINGS%/*}
if ! grep -qs WEBHA_DATABASE_SOCKET "$SETTINGS"; then
    grep -qs 'settings\.webha\.php' "$SETTINGS" || echo "$SETTINGS"
else
    # shellcheck disable=SC2016  # a variable of PHP's
    pattern='^[^#/*]*(\$databases\[.default.\]\[.default.\]|redis\.connection|DB_HOST|WP_REDIS_(PATH|HOST|SCHEME))'
    grep -lsE "$pattern" "$folder/settings.local.php" "$folder/wp-config.local.php" || :
fi
