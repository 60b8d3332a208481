"""Updates from the publishers of WordPress, Drupal and their extensions (decision 0047)."""
