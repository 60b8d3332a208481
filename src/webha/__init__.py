"""Facts, operations and decisions that turn three Debian machines into a highly available web server."""
