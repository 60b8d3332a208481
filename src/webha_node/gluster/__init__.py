"""Monitoring and repair of the node's GlusterFS mount and brick."""
