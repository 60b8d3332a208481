"""The object cache: one Valkey or Redis per site and node (docs/decisions/0040-object-cache.md)."""
