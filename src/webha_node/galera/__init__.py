"""The Galera keeper: its decision logic, its main loop and its interface to the local node."""
