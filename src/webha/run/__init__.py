"""Integration with a pyinfra run: nodes, remote commands, fact cache, cluster lock and final summary."""
