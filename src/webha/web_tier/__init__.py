"""The parts of the Apache step that start PHP-FPM. With further sites, they span several layers."""
