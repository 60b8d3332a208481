"""Recovery from the loss of all nodes but one (tasks/recover.py)."""
