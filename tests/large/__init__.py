"""The benchmark of large sites: ``script/bench large``."""
