"""The code of an editable staging site (docs/decisions/0060-editable-staging.md)."""
