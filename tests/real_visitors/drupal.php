<?php
// Creates and changes Drupal articles. content.py describes the arguments and the output, and judge.py the markers.
use Drupal\menu_link_content\Entity\MenuLinkContent;
use Drupal\node\Entity\Node;

const GROUP_SIZE = 20;
[, $root, $host, $action, $argument] = $argv;
chdir(dirname(realpath("$root/index.php")));
$loader = require 'autoload.php';
$request = Symfony\Component\HttpFoundation\Request::create("https://$host/", 'GET', [], [], [], ['SCRIPT_NAME' => '/index.php']);
$kernel = Drupal\Core\DrupalKernel::createFromRequest($request, $loader, 'prod');
$kernel->boot();
$kernel->preHandle($request);

function find_or_create(string $type, array $properties, array $defaults = []): object {
    $storage = Drupal::entityTypeManager()->getStorage($type);
    $entity = current($storage->loadByProperties($properties)) ?: $storage->create($properties + $defaults);
    $entity->isNew() && $entity->save();
    return $entity;
}

function read_versions(Node|MenuLinkContent $entity): array {
    [$item, $revision] = explode(' rev', $entity->label());
    return [$item => (int) $revision];
}

$link = find_or_create('menu_link_content', ['menu_name' => 'main', 'description' => 'Current offers'], [
    'title' => 'Menu 0 rev0', 'link' => ['uri' => 'internal:/node'],
]);
if ($action === 'create') {
    [$pages, $versions] = [[['/', '']], read_versions($link)];
    $text = str_repeat('<p>' . str_repeat('Plain words fill this page. ', 12) . '</p>', 5);
    foreach (array_chunk(range(0, (int) round($argument * 0.951) - 1), GROUP_SIZE) as $group => $numbers) {
        $transaction = Drupal::database()->startTransaction();
        $tag = find_or_create('taxonomy_term', ['vid' => 'tags', 'name' => "Topic $group"]);
        $pages[] = ["/taxonomy/term/{$tag->id()}", "Topic $group"];
        foreach ($numbers as $number) {
            $node = find_or_create('node', ['uuid' => sprintf('00000000-0000-4000-8000-%012d', $number)], [
                'type' => 'article', 'title' => "Post $number rev0", 'uid' => 1, 'status' => 1, 'promote' => 1,
                'body' => ['value' => $text, 'format' => 'basic_html'], 'field_tags' => [$tag->id()],
            ]);
            $pages[] = ["/node/{$node->id()}", "Post $number", (int) $node->id()];
            $versions += read_versions($node);
        }
        unset($transaction); // commits
    }
    $result = ['pages' => $pages, 'versions' => $versions];
} else {
    $entity = $action === 'menu' ? $link : Node::load($argument);
    $versions = read_versions($entity);
    $entity->set('title', key($versions) . ' rev' . (current($versions) + 1))->save();
    $result = ['versions' => read_versions($entity)];
}
$kernel->terminate($request, new Symfony\Component\HttpFoundation\Response());
echo json_encode($result);
