"""WordPress's updates go from a node into the owner's source, and back as a release (decision 0047)."""
