"""Send the same requests to the cluster and to the reference server (lab/reference.py), and compare the answers."""
