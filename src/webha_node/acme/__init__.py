"""Ordering, renewing and distributing the site's certificate with ``https = "acme"``."""
