"""Import and export of a site."""
