"""The error raised for an unusable archive or dump supplied by the user."""


class ReleaseError(ValueError):
    """Error for a supplied file that is missing, has the wrong checksum or has invalid content."""
