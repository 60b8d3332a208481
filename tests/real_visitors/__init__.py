"""The benchmark of the page cache with realistic visitors: ``script/bench real-visitors``."""
