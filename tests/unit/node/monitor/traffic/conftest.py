from .records import recording

__all__ = ["recording"]
