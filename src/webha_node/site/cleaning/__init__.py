"""The work of ``webha clean`` on the nodes (docs/hacked-site.md)."""
