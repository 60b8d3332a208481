"""Control of this node's Apache and PHP-FPM. Nothing here knows about releases or applications."""
