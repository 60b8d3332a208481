"""Node-side management of the site's releases: storing, switching, importing and exporting them."""
