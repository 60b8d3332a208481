"""The check of a new configuration, with this machine's Apache."""

import subprocess
from base64 import b64encode

import pytest

from webha.apache.validation import build_sites_validator

from .real_server import needs_apache

pytestmark = needs_apache


def check_site_after_boot(folder, content):
    """Run the check with an empty /run, as on a node where Apache has not started since the boot."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs a mount namespace")
    validator = build_sites_validator("rewrite", "", 1)
    candidate = folder / "sites"
    candidate.write_text(f"site sites webha {b64encode(content.encode()).decode()}\n")
    script = f"mount -t tmpfs none /run\n{validator.script}"
    command = ["unshare", "--mount", "sh", "-euc", script, "sh", candidate, *validator.arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_valid_virtual_host_passes_validation_before_apache_has_ever_run(tmp_path):
    result = check_site_after_boot(tmp_path, "RewriteEngine On\n")
    assert result.returncode == 0, result.stderr


def test_invalid_virtual_host_is_refused_with_apaches_error_message(tmp_path):
    result = check_site_after_boot(tmp_path, "NoSuchDirective On\n")
    assert result.returncode == 1
    assert "Invalid command 'NoSuchDirective'" in result.stderr
