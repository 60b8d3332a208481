"""Alert settings: what is written to the nodes, and what a run prints."""

import json

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.alerts import channels, operations
from webha.settings.schema import Settings, find_invalid_value_problems
from webha_node.monitor.alerts import channels as on_the_node

from ..prepared import prepare
from ..stubs import NAMES, execute_operation

SECRET = "https://hooks.example.org/a-secret"


def test_alert_mail_and_url_settings_are_written_to_a_config_file_that_the_node_can_read_back(tmp_path, monkeypatch):
    data = Settings({"alert_mail": "ops@example.org", "site_mail_relay": "mail.example.org", "alert_url": SECRET})
    monkeypatch.setattr(on_the_node, "CHANNELS_FILE", tmp_path / "alerts.json")
    on_the_node.CHANNELS_FILE.write_text(channels.render_channels_file(data))
    configured = on_the_node.read_channels()
    assert (configured.names, configured.url, configured.relay, configured.alive) == (
        ("mail", "url"),
        SECRET,
        "mail.example.org",
        "",
    )
    on_the_node.CHANNELS_FILE.write_text(channels.render_channels_file(Settings({})))
    assert on_the_node.read_channels().names == ()


def test_alert_mail_without_a_mail_relay_is_refused_before_any_change():
    with pytest.raises(PyinfraError, match="alert_mail needs a mail server: set site_mail_relay"):
        prepare("tasks/watch.py", alert_mail="ops@example.org")


@pytest.mark.parametrize("value", ["ftp://a-secret", "https://me:a-secret@example.org/", "https://a secret", 5])
@pytest.mark.parametrize("key", ["alert_url", "alert_alive_url"])
def test_error_for_an_invalid_alert_url_does_not_show_the_url(key, value):
    (problem,) = find_invalid_value_problems({key: value}, {key: "a-secret"})
    assert "secret" not in problem
    assert "a URL of http or https" in problem


def test_secret_alert_url_is_not_in_the_node_configuration_or_operation_names():
    plan = prepare("tasks/watch.py", alert_url=SECRET)
    assert "a-secret" not in json.dumps(plan.values) + " ".join(plan.operations)


@pytest.fixture
def send_test_alert(monkeypatch):
    """Return a function that sends a test alert to fake nodes; its ``notes`` are the run's final notes."""
    notes = []
    answers = {name: {"mail": [True, "the mail server answered 250 taken"]} for name in NAMES}
    monkeypatch.setattr(operations, "add_final_note", notes.append)
    monkeypatch.setattr(operations.NodeRunner, "__init__", lambda _self, _timeout: None)
    monkeypatch.setattr(
        operations.NodeRunner,
        "call_program_on_all",
        lambda *_: {name: json.dumps(answer) for name, answer in answers.items()},
    )

    def send():
        command, *other_commands = execute_operation(operations.send_test_alert, NAMES).commands
        command.function()
        return [*other_commands]

    send.answers, send.notes = answers, notes
    return send


def test_sending_a_test_alert_reports_the_mail_servers_reply_for_each_node(send_test_alert):
    send_test_alert()
    assert send_test_alert.notes == [f"{name}, alert_mail: the mail server answered 250 taken" for name in NAMES]
