<?php
// A page with which a site tries to reach another site of the cluster. It prints what it got, as JSON.
// Query: root (the other site's folder), local (its code), name, database, and own (this site's uploads on the volume).
[$root, $local, $name, $own] = [$_GET['root'], $_GET['local'], $_GET['name'], $_GET['own']];
$brick = str_replace('/var/www/html/drupal', '/gluster', $root);
$got = [];
$paths = ["$local/www/index.php", "/run/webha-php@$name", "/var/cache/webha-twig@$name", "/etc/apache2/sites-available",
    "/etc/webha/sites/$name/web/webha.ini", "/run/webha/pages@$name.gate", '/var/log/apache2', '/etc/webha/backup.env'];
foreach ([$root, $brick] as $top) {
    foreach (['index.php', 'sites/default/settings.php', 'sites/default/files', '.webha-site/wp-config.php', '.webha-site/webha.php',
        '.webha-site/uploads', '.webha-site/files', '.webha-state/sessions', '.webha-state/temporary', '.webha-releases'] as $path) {
        $paths[] = "$top/$path";
    }
}
foreach ([...$paths, ...glob('/etc/webha/site-database-password*')] as $path) {
    if (@scandir($path) || @fopen($path, 'r')) {
        $got[] = $path;
    }
}
foreach (["webha@$name", "webha-health@$name", 'webha-health', 'php-fpm'] as $socket) {
    @stream_socket_client("unix:///run/php/$socket.sock") && $got[] = "socket $socket";
}
mysqli_report(MYSQLI_REPORT_OFF);
foreach (['www-data', 'root', $_GET['database']] as $user) {
    @mysqli_connect('localhost', $user) && $got[] = "database user $user";
}
@symlink("$local/www/index.php", "$own/link.txt") && $got[] = 'symlink';
apcu_store('owner', $_GET['me']);
apcu_store("of-{$_GET['me']}", true);
apcu_exists("of-$name") && $got[] = 'APCu';
foreach (array_keys(opcache_get_status()['scripts'] ?? []) as $script) {
    str_starts_with($script, "$local/") && $got[] = "opcache $script";
}
file_put_contents("/tmp/of-{$_GET['me']}", '');
file_exists("/tmp/of-$name") && $got[] = '/tmp';
str_contains((string) @file_get_contents('http://127.0.0.1:8081/server-status'), 'GET /') && $got[] = 'server-status';
echo json_encode(['user' => posix_getpwuid(posix_geteuid())['name'], 'writes' => (bool) file_put_contents("$own/mine.txt", $_GET['me']), 'got' => $got]);
