<?php
// The fault tests' page. A write is a row in Galera and a file on Gluster. Like Drupal and WordPress, it never calls fsync.
mysqli_report(MYSQLI_REPORT_ERROR | MYSQLI_REPORT_STRICT);
header('Content-Type: text/plain');
header('Cache-Control: no-store');
$folder = '@folder@';

function write_file(string $path, string $content): bool {
    is_dir(dirname($path)) || @mkdir(dirname($path));
    return file_put_contents($path, $content) === strlen($content);
}

// ledger.py predicts the result of each operation.
function change_file(string $folder, string $operation, string $name): bool {
    preg_match('~^[\w-]+/[\w-]+$~', $name) || throw new RuntimeException('invalid file name');
    $path = "$folder/$name";
    $content = str_repeat($name . ($operation === 'create' ? " 1\n" : " 2\n"), 500);
    return match ($operation) {
        'create', 'overwrite' => write_file($path, $content),
        'replace' => write_file("$path-new", $content) && rename("$path-new", $path),
        'rename' => rename($path, "$path-renamed"),
        'delete' => unlink($path),
    };
}

try {
    if (isset($_GET['operation'])) {
        change_file($folder, $_GET['operation'], $_GET['name']) || throw new RuntimeException('the file was not changed');
    }
    $db = new mysqli('localhost', posix_getpwuid(posix_geteuid())['name'], '', 'webha_faults');
    if (isset($_GET['write'])) {
        $number = (int) $_GET['write'];
        $part = intdiv($number, 1000); // a folder of all files would be slow to list
        write_file("$folder/$part/$number", "$number\n") || throw new RuntimeException('the file was not written');
        $db->query("INSERT INTO @table@ (number) VALUES ($number)");
    } elseif (!isset($_GET['operation'])) {
        $db->query('SELECT MAX(number) FROM @table@')->fetch_row();
        if (file_get_contents("$folder/read") === false) {
            throw new RuntimeException('the file was not read');
        }
    }
    echo 'ok ', gethostname(), "\n";
} catch (Throwable $error) {
    http_response_code(500);
    echo $error->getMessage(), "\n";
}
