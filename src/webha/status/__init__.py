"""The status report of the whole stack: typed state and health checks, independent of pyinfra."""
