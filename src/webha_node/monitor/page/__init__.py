"""The cluster's status page: a single HTML file without scripts, in English and Spanish."""
