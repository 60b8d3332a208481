<?php
// A small site. ?write=WORD stores a word in the database and among the uploads, and every page lists the words.
$webha = require __DIR__ . '/webha.php';
$db = new mysqli('localhost', $webha['username'], $webha['password'], $webha['database']);
if (isset($_GET['write'])) {
    $db->query("SHOW TABLES LIKE 'words'")->num_rows || $db->query('CREATE TABLE words (word VARCHAR(40) PRIMARY KEY)');
    $db->execute_query('INSERT INTO words VALUES (?)', [$_GET['write']]);
    file_put_contents(__DIR__ . "/files/{$_GET['write']}.txt", $_GET['write']);
}
isset($_GET['sleep']) && sleep((int) $_GET['sleep']);
echo json_encode([
    'words' => $db->query("SHOW TABLES LIKE 'words'")->num_rows ? array_column($db->query('SELECT * FROM words')->fetch_all(), 0) : [],
    'files' => array_map(fn ($path) => basename($path, '.txt'), glob(__DIR__ . '/files/*.txt')),
    'version' => trim(file_get_contents(__DIR__ . '/version.txt')),
    'memory' => ini_get('memory_limit'),
    'databases' => array_column($db->query('SHOW DATABASES')->fetch_all(), 0),
    'connects' => isset($_GET['connect']) ? (bool) @stream_socket_client("tcp://{$_GET['connect']}:80", timeout: 3) : null,
    'mailed' => isset($_GET['mail']) ? mail('customer@example.org', $_GET['mail'], 'text') : null,
]);
