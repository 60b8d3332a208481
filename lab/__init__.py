"""A test lab of three real Debian nodes on one machine, with fault injection.

There is one lab per machine. All clones of the repository see and control the same lab.
"""
