"""Which of systemd's failed units the status and the alerts name."""

from webha_node.monitor.watch.checks import parse_failed_units


def test_failed_login_sessions_are_not_reported_as_failed_systemd_units():
    units = ("session-c1.scope", "ssh.service", "session-12.scope", "session-clean.service", "run-p7.scope")
    listed = "".join(f"{name} loaded failed failed Something\n\n" for name in units)
    assert parse_failed_units(listed) == ("ssh.service", "session-clean.service", "run-p7.scope")
