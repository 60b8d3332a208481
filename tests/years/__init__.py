"""Trials of what happens to a cluster that is left alone for years: ``script/bench years``."""
