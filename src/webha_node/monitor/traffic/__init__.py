"""The record of each site's traffic, and the report that explains it (docs/decisions/0059-traffic.md)."""
