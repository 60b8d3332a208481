"""The site on a node: its application, and its releases, which are stored, switched and served."""
