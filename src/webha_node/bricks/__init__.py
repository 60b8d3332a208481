"""Keep the bricks durable and equal where Gluster does not (docs/decisions/0048-durable-and-equal-bricks.md)."""
