"""Shared building blocks that every layer may import and that import no layer."""
