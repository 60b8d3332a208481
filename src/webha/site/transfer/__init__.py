"""Import and export of a site's database and uploads."""
