<?php
// The sequence test's must-use plugin. Like real plugins, it keeps rows in the object cache until it changes them.
function sequence_insert(string $table, string $row): void {
    global $wpdb;
    if (!$wpdb->get_var("SHOW TABLES LIKE 'sequence_$table'")) {
        $wpdb->query("CREATE TABLE sequence_$table (name VARCHAR(20) PRIMARY KEY)");
    }
    $wpdb->insert("sequence_$table", ['name' => $row]) || throw new Exception($wpdb->last_error);
    wp_cache_delete('tables', 'sequence');
}

function sequence_drop(string $table): void {
    $GLOBALS['wpdb']->query("DROP TABLE sequence_$table");
    wp_cache_delete('tables', 'sequence');
}

function sequence_write(string $name, string $text): void {
    $path = WP_CONTENT_DIR . "/uploads/sequence/$name";
    if ($text === '') {
        unlink($path) || throw new Exception("cannot delete $path");
        @rmdir(dirname($path));
    } elseif (file_exists($path) && crc32($text) % 2) { // applications overwrite some files, and replace others
        file_put_contents("$path.new", $text) && rename("$path.new", $path) || throw new Exception("cannot replace $path");
    } else {
        wp_mkdir_p(dirname($path)) && file_put_contents($path, $text) || throw new Exception("cannot write $path");
    }
}

function sequence_read(): array {
    global $wpdb;
    wp_using_ext_object_cache() || throw new Exception('the object cache is not in use');
    if (($tables = wp_cache_get('tables', 'sequence')) === false) {
        $tables = [];
        foreach ($wpdb->get_col("SHOW TABLES LIKE 'sequence%'") as $table) {
            $tables[substr($table, strlen('sequence_'))] = $wpdb->get_col("SELECT name FROM $table ORDER BY 1");
        }
        wp_cache_set('tables', $tables, 'sequence');
    }
    $files = [];
    $folder = WP_CONTENT_DIR . '/uploads/sequence/';
    foreach (glob("$folder{,*/}*.txt", GLOB_BRACE) as $path) {
        $files[substr($path, strlen($folder))] = file_get_contents($path);
    }
    $release = [file_get_contents(ABSPATH . 'version.txt'), (string) @file_get_contents(ABSPATH . '.env')];
    $release[0] .= is_dir(WP_PLUGIN_DIR . '/patched') ? '+patched' : '';
    $key = defined('SEQUENCE_KEY') ? SEQUENCE_KEY : '';
    return ['tables' => (object) $tables, 'files' => (object) $files, 'release' => $release, 'key' => $key];
}

function sequence_identify(): array {
    $code = [file_get_contents(ABSPATH . 'version.txt'), is_dir(WP_PLUGIN_DIR . '/patched')];
    return [gethostname(), ...$code, ini_get('max_input_vars'), hash('sha256', DB_PASSWORD . wp_salt())];
}

// This is late enough for the maintenance mode and the page cache to apply.
add_filter('template_include', function ($template) {
    if (!in_array($_GET['sequence'] ?? '', ['read', 'identify', 'insert', 'drop', 'write'], true)) {
        return $template;
    }
    exit(json_encode(('sequence_' . $_GET['sequence'])(...$_POST['arguments'] ?? [])));
});
