"""Removal of the whole stack, or of single layers, from the nodes."""
