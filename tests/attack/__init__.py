"""The security benchmark: what an intruder without keys or passwords gets in the lab's network (docs/firewall.md)."""
