"""The webha-watch daemon, which monitors the node and the cluster and sends alerts.

It writes its results to ``/run/webha-watch/state.json`` for other programs.
"""
