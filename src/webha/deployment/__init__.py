"""The cluster's record of how it was deployed, which lets several folders share one cluster.

See docs/decisions/0043-deployment-record.md.
"""
