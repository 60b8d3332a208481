"""Replace a site's data by another site's or by imported data, and copy a release from one site to another."""
