"""Deployment of this project's node programs: the ``webha_node`` archive and its settings file."""
