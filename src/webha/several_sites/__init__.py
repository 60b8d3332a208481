"""The parts of the Apache step that only a cluster with further sites has. They span several layers."""
