"""Safety checks and a plan for adding, replacing and removing nodes in a running cluster."""
