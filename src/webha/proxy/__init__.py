"""HAProxy between Apache and PHP-FPM, for render_on_all_nodes and client_limits (docs/decisions/0041-php-proxy.md)."""
