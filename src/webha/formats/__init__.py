"""Readers for archives and SQL dumps. They do not import pyinfra."""
