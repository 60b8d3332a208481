"""Readiness writes to the volume while a reset erases the site."""

from webha_node.failover import ready

from .test_ready_volume import mounted  # noqa: F401 (a fixture)


def test_health_check_leaves_no_file_on_the_volume_if_a_reset_erases_the_site_meanwhile(mounted, monkeypatch):  # noqa: F811 (the fixture)
    checks, root = mounted
    marker = root / ".webha-release"
    marker.write_text("sha256:x\n")
    monkeypatch.setattr(ready.os, "fsync", lambda _: marker.unlink())
    checks.check_volume()
    assert list(root.iterdir()) == []
