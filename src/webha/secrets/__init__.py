"""Passwords, keys, certificates and the cluster's CA.

They are generated once, stored on the control machine and rotated in stages.
"""
