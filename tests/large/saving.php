<?php
// Writes as WordPress does for an upload: the file, then its row. It also deletes an older upload.
define('SHORTINIT', true);
require __DIR__ . '/wp-load.php';
$folder = WP_CONTENT_DIR . '/uploads/saving';
$name = $_GET['name'] ?? '';
preg_match('/^[a-z0-9-]+$/', $name) || exit('ready');
header('Cache-Control: no-store');
is_dir($folder) || @mkdir($folder);
file_put_contents("$folder/$name.txt", str_repeat("$name\n", 50)) || throw new Exception("cannot write $name");
usleep(random_int(0, 30000));
$wpdb->insert('saving', ['name' => $name]) || throw new Exception($wpdb->last_error);
$gone = $wpdb->get_var('SELECT name FROM saving WHERE id < (SELECT MAX(id) FROM saving) - 100 ORDER BY id LIMIT 1');
if ($gone && $wpdb->delete('saving', ['name' => $gone])) {
    unlink("$folder/$gone.txt");
    exit("saved $name, gone $gone\n");
}
echo "saved $name\n";
