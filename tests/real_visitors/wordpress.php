<?php
// Creates and changes a WooCommerce shop. content.py describes the arguments and the output, and judge.py the markers.
const GROUP_SIZE = 20;
[, $root, $host] = $argv;
chdir(dirname(realpath("$root/index.php")));
$_SERVER = ['HTTP_HOST' => $host, 'HTTPS' => 'on'] + $_SERVER;
require 'wp-load.php';
require_once ABSPATH . 'wp-admin/includes/admin.php';
add_filter('pre_wp_mail', '__return_true');

function find_post(string $type, string $slug): ?WP_Post {
    return get_posts(['post_type' => $type, 'name' => $slug])[0] ?? null;
}

function read_revision(string $text): int {
    return preg_match('/ rev(\d+)/', $text, $match) ? (int) $match[1] : 0;
}

function read_versions(WP_Post $post): array {
    $item = ucfirst(strtr($post->post_name, '-', ' '));
    $versions = [$item => read_revision($post->post_type === 'wp_navigation' ? $post->post_content : $post->post_title)];
    if ($post->post_type === 'product') {
        $versions["$item price"] = (int) get_post_meta($post->ID, '_price', true) % 1000;
        $versions["$item stock"] = 9999 - (int) get_post_meta($post->ID, '_stock', true) % 10000;
    }
    return $versions;
}

function create_item(string $type, int $number, int $category): WP_Post {
    $title = ucfirst($type) . " $number rev0";
    $text = str_repeat('<!-- wp:paragraph --><p>' . str_repeat('Plain words fill this page. ', 12) . '</p><!-- /wp:paragraph -->', 5);
    if ($type === 'post') {
        return get_post(wp_insert_post([
            'post_title' => $title, 'post_name' => "post-$number", 'post_content' => $text, 'post_status' => 'publish',
            'post_author' => 1, 'post_category' => [$category],
        ]));
    }
    $product = new WC_Product_Simple();
    $product->set_props([
        'name' => $title, 'slug' => "product-$number", 'description' => $text, 'status' => 'publish', 'virtual' => true,
        'category_ids' => [$category], 'regular_price' => (10000 + $number) * 1000,
        'manage_stock' => true, 'stock_quantity' => (10000 + $number) * 10000 + 9999,
    ]);
    return get_post($product->save());
}

function create_content(int $page_count): array {
    global $wp_rewrite, $wpdb;
    $plugin = 'woocommerce/woocommerce.php';
    if (array_values(get_option('active_plugins')) !== [$plugin] || get_option('permalink_structure') !== '/%postname%/') {
        deactivate_plugins(array_diff(get_option('active_plugins'), [$plugin]));
        $wp_rewrite->set_permalink_structure('/%postname%/');
        is_wp_error(activate_plugin($plugin)) && exit("the site's code lacks WooCommerce");
        return ['repeat' => true];
    }
    get_stylesheet() === WP_DEFAULT_THEME || switch_theme(WP_DEFAULT_THEME);
    $options = [
        'coming_soon' => 'no', 'manage_stock' => 'yes', 'stock_format' => '', 'price_thousand_sep' => '',
        'cod_settings' => ['enabled' => 'yes', 'enable_for_virtual' => 'yes'],
        'new_order_settings' => ['enabled' => 'no'], 'customer_processing_order_settings' => ['enabled' => 'no'],
    ];
    foreach ($options as $name => $value) {
        update_option("woocommerce_$name", $value);
    }
    // A navigation block without a menu of its own shows the newest one.
    $versions = read_versions(find_post('wp_navigation', 'menu-0') ?? get_post(wp_insert_post([
        'post_type' => 'wp_navigation', 'post_name' => 'menu-0', 'post_title' => 'Main', 'post_status' => 'publish',
        'post_content' => '<!-- wp:navigation-link {"label":"Menu 0 rev0","url":"/shop/"} /-->',
    ])));
    $pages = [['/', ''], [wp_make_link_relative(wc_get_page_permalink('shop')), 'Shop']];
    wp_defer_term_counting(true);
    foreach ([['product', 'product_cat', 'Range', 0.6], ['post', 'category', 'Topic', 0.35]] as [$type, $taxonomy, $label, $share]) {
        $existing = array_column(get_posts(['post_type' => $type, 'numberposts' => -1]), null, 'post_name');
        foreach (array_chunk(range(0, (int) round($page_count * $share) - 1), GROUP_SIZE) as $group => $numbers) {
            $wpdb->query('START TRANSACTION');
            $category = (int) (term_exists("$label $group", $taxonomy) ?: wp_insert_term("$label $group", $taxonomy))['term_id'];
            $pages[] = [wp_make_link_relative(get_term_link($category)), "$label $group"];
            foreach ($numbers as $number) {
                $post = $existing["$type-$number"] ?? create_item($type, $number, $category);
                $pages[] = [wp_make_link_relative(get_permalink($post)), ucfirst($type) . " $number", $post->ID];
                $versions += read_versions($post);
            }
            $wpdb->query('COMMIT');
        }
    }
    wp_defer_term_counting(false);
    flush_rewrite_rules(false);
    return ['pages' => $pages, 'versions' => $versions];
}

[, , , $action, $argument] = $argv; // WordPress unsets $action while it loads
if ($action === 'create') {
    exit(json_encode(create_content((int) $argument)));
}
$post = $action === 'menu' ? find_post('wp_navigation', 'menu-0') : get_post((int) $argument);
$revise = fn (string $text) => preg_replace('/ rev\d+/', ' rev' . (read_revision($text) + 1), $text);
if ($action === 'order') {
    $order = wc_create_order();
    $order->add_product(wc_get_product($post));
    $order->set_payment_method('cod');
    $order->calculate_totals();
    $order->update_status('processing');
} elseif ($post->post_type === 'product') {
    $product = wc_get_product($post);
    $product->set_props(['name' => $revise($post->post_title), 'regular_price' => $product->get_regular_price() + 1]);
    $product->save();
} else {
    $field = $action === 'menu' ? 'post_content' : 'post_title';
    kses_remove_filters();
    wp_update_post(wp_slash(['ID' => $post->ID, $field => $revise($post->$field)]));
}
echo json_encode(['versions' => read_versions(get_post($post->ID))]);
