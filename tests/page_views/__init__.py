"""The benchmark of whole page views: ``script/bench page-views``."""
