"""The user's settings with their defaults and validation, and the project folder that holds them."""
