"""SQL dumps: writing, adapting, loading and checking them. Nothing here knows about releases or applications."""
