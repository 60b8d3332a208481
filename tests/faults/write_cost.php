<?php
// Stores an upload as Drupal and WordPress do, or counts visits in a PHP session.
header('Cache-Control: no-store');
if (isset($_FILES['upload'])) {
    $path = '@folder@/' . bin2hex(random_bytes(8)) . '.bin';
    $is_done = move_uploaded_file($_FILES['upload']['tmp_name'], $path) && chmod($path, 0664);
} else {
    $is_done = $_SERVER['REQUEST_METHOD'] === 'GET' && session_start();
    $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    $is_done = $is_done && session_write_close();
}
http_response_code($is_done ? 200 : 500);
