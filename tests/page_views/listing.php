<?php
// Creates a WooCommerce catalogue or a Drupal front page with 30 images, and prints its path. It can be repeated.
// The arguments are the DocumentRoot and the host name.
const IMAGES = 30;
[, $root, $host] = $argv;
chdir(dirname(realpath("$root/index.php")));

function create_photo(int $seed): string {
    mt_srand($seed);
    $image = imagecreatetruecolor(1600, 1200);
    for ($shape = 0; $shape < 6000; $shape++) {
        imagefilledellipse($image, mt_rand(0, 1600), mt_rand(0, 1200), mt_rand(5, 60), mt_rand(5, 60), mt_rand(0, 0xffffff));
    }
    ob_start();
    imagejpeg($image);
    return ob_get_clean();
}

if (is_file('wp-load.php')) {
    $_SERVER['HTTP_HOST'] = $host;
    require 'wp-load.php';
    require_once ABSPATH . 'wp-admin/includes/admin.php';
    if (!class_exists('WooCommerce')) {
        exit(is_wp_error(activate_plugin('woocommerce/woocommerce.php')) ? "the site's code lacks WooCommerce" : 'repeat');
    }
    update_option('woocommerce_coming_soon', 'no');
    update_option('woocommerce_cod_settings', ['enabled' => 'yes']);
    update_option('woocommerce_catalog_columns', 3);
    update_option('woocommerce_catalog_rows', IMAGES / 3);
    $listed = get_posts(['post_type' => 'product', 'menu_order' => -1, 'numberposts' => -1]); // they precede other products
    for ($number = count($listed); $number < IMAGES; $number++) {
        file_put_contents($file = wp_tempnam(), create_photo($number));
        $product = new WC_Product_Simple();
        $product->set_props(['name' => "Listed $number", 'menu_order' => -1, 'regular_price' => '10', 'status' => 'publish']);
        $product->set_image_id(media_handle_sideload(['name' => "listed-$number.jpg", 'tmp_name' => $file]));
        $product->save();
    }
    flush_rewrite_rules(false);
    exit(wp_make_link_relative(wc_get_page_permalink('shop')));
}

$loader = require 'autoload.php';
$request = Symfony\Component\HttpFoundation\Request::create("http://$host/", 'GET', [], [], [], ['SCRIPT_NAME' => '/index.php']);
$kernel = Drupal\Core\DrupalKernel::createFromRequest($request, $loader, 'prod');
$kernel->boot();
$kernel->preHandle($request);
$folder = 'public://2027-01';
Drupal::service('file_system')->prepareDirectory($folder, Drupal\Core\File\FileSystemInterface::CREATE_DIRECTORY);
for ($number = 0; $number < IMAGES; $number++) {
    if (!is_file("$folder/listed-$number.jpg")) {
        $file = Drupal::service('file.repository')->writeData(create_photo($number), "$folder/listed-$number.jpg");
        Drupal\node\Entity\Node::create([
            'type' => 'article', 'title' => "Article $number", 'uid' => 1, 'status' => 1, 'promote' => 1,
            'field_image' => ['target_id' => $file->id(), 'alt' => "Image $number"],
        ])->save();
    }
}
$view = Drupal\views\Entity\View::load('frontpage');
$view->getDisplay('default')['display_options']['pager']['options']['items_per_page'] = IMAGES;
$view->save();
echo '/';
