"""Files, packages and units of a Debian machine, and the checks that it is fit to be a node.

The typed state and the decisions do not depend on pyinfra.
"""
