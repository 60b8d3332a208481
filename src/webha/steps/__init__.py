"""The optional and the longer parts of the steps in tasks/. Each function adds operations of one or more layers."""
