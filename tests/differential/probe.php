<?php
// Shows how the web server treats a script, whatever the application. The test puts it at the top of both sites.
function send_slowly(callable $flush, string $padding = ''): void {
    foreach (['first', 'last'] as $index => $event) {
        $index && sleep(2);
        echo "data: $event$padding\n\n";
        $flush();
    }
}

$content = str_repeat(implode(array_map('chr', range(0, 255))), 4096);
switch ($_GET['case'] ?? 'echo') {
    case 'echo':
        $names = '/^(HTTP_(?!X_WEBHA)|CONTENT_|PHP_(SELF|AUTH)|REQUEST_(METHOD|URI|SCHEME)|QUERY|SCRIPT_NAME|PATH_INFO|HTTPS|SERVER_(NAME|PORT|PROTOCOL))/';
        $server = array_filter($_SERVER, fn ($value, $name) => preg_match($names, $name) && $value !== '', ARRAY_FILTER_USE_BOTH);
        // These describe the transport, and getallheaders() is the portable way to read Authorization.
        unset($server['HTTP_TRANSFER_ENCODING'], $server['CONTENT_LENGTH'], $server['HTTP_AUTHORIZATION']);
        ksort($server);
        $files = array_map(fn ($file) => [$file['name'], $file['size'], $file['error'], @md5_file($file['tmp_name'])], $_FILES);
        $body = file_get_contents('php://input');
        $authorization = array_change_key_case(getallheaders())['authorization'] ?? null;
        header('Content-Type: application/json');
        echo json_encode([$server, $_GET, $_POST, $_COOKIE, $files, strlen($body), crc32($body), $authorization], JSON_PRETTY_PRINT | JSON_INVALID_UTF8_SUBSTITUTE);
        break;
    case 'status':
        http_response_code((int) $_GET['code']);
        isset($_GET['to']) && header("Location: {$_GET['to']}", true, (int) $_GET['code']);
        echo 'text';
        break;
    case 'headers':
        setcookie('a', '1');
        setcookie('b', '2');
        header('Link: </a>', false);
        header('Link: </b>', false);
        header('X-Drupal-Cache-Tags: ' . implode(' ', array_map(fn ($id) => "node:$id", range(1, 1500))));
        break;
    case 'long-header':
        header('X-Own: ' . str_repeat('word ', 2500) . 'end');
        break;
    case 'download':
        header('Content-Type: application/octet-stream');
        header('Content-Disposition: attachment; filename="a b.bin"');
        header('Content-Length: ' . strlen($content));
        header('ETag: "1"');
        header('Last-Modified: Mon, 01 Jan 2024 00:00:00 GMT');
        isset($_GET['public']) && header('Cache-Control: public, max-age=60');
        echo $content;
        break;
    case 'validated':
        header('ETag: "1"');
        ($_SERVER['HTTP_IF_NONE_MATCH'] ?? '') === '"1"' ? http_response_code(304) : print('text');
        break;
    case 'compressed':
        ob_start('ob_gzhandler');
        header('Cache-Control: public, max-age=60');
        echo str_repeat('text ', 5000);
        break;
    case 'latin1':
        header('Content-Type: text/plain; charset=ISO-8859-1');
        echo "a\xf1o";
        break;
    case 'fatal':
        echo str_repeat('.', (int) $_GET['after']);
        missing_function();
    case 'events':
        header('Content-Type: text/event-stream');
        header('Cache-Control: no-cache');
        send_slowly(fn () => [ob_flush(), flush()]);
        break;
    case 'progress':
        send_slowly('flush', str_repeat(' ', 5000));
        break;
    case 'unbuffered':
        while (ob_get_level()) {
            ob_end_flush();
        }
        send_slowly('flush');
        break;
    case 'job':
        set_time_limit(0);
        for ($end = time() + (int) $_GET['seconds']; time() < $end; sleep(5)) {
            echo str_repeat('.', 10000);
            flush();
        }
        echo ' finished';
        break;
    case 'large':
        header('Content-Type: application/octet-stream');
        for ($count = 0; $count < (int) $_GET['megabytes']; $count++) {
            echo $content;
        }
        break;
    case 'session':
        session_start();
        echo $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
        break;
}
