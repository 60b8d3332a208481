"""The sequence test: commands in a seeded order, checked against a model after each step (docs/lab.md)."""
