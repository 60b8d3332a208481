"""Alert delivery to a real mail server and webhook that are down, slow or refusing. No alert is lost."""

import itertools
import json
import time
from dataclasses import replace

import pytest

from lab.patience import scale_timeout, wait_for_condition
from tests.receivers import Receivers
from webha_node.monitor.alerts import channels, delivery_check, outbox
from webha_node.monitor.alerts.channels import Channels, SendError
from webha_node.monitor.alerts.message import Message
from webha_node.monitor.alerts.outbox import Outbox

NOW = 1_700_000_000.0
MESSAGE = Message(
    "nodoha-1",
    "problem",
    NOW,
    "hacloud",
    "nodoha",
    "nodoha2 is off",
    "The site is served.",
    marks={"nodoha2": (1, True)},
)


@pytest.fixture(autouse=True)
def receivers(tmp_path, monkeypatch):
    monkeypatch.setattr(outbox, "OUTBOX_FILE", tmp_path / "kept/alerts")
    monkeypatch.setattr(channels, "CHANNELS_FILE", tmp_path / "alerts.json")
    monkeypatch.setattr(channels, "RESPONSE_TIMEOUT_SECONDS", 0.5)
    monkeypatch.setattr(outbox, "RETRY_DELAYS_SECONDS", (0.05,))
    servers = Receivers()
    servers.channels = Channels(
        "hacloud", "ops@example.org", "site@example.org", servers.relay, servers.url, servers.url
    )
    yield servers
    servers.close()


def build_outbox(receivers, peer_marks=None):
    return Outbox("nodoha", receivers.channels.send, lambda: peer_marks or {})


def wait_for_deliveries(receivers, count):
    end = time.monotonic() + 20
    while len(receivers.got) < count and time.monotonic() < end:
        time.sleep(0.02)
    return {delivery["way"]: delivery for delivery in receivers.got}


def wait_until_all_sent():
    """Wait for the sender threads: a message arrives before its sender has recorded that."""

    def is_recorded():
        saved = json.loads(outbox.OUTBOX_FILE.read_text())
        return bool(saved["told"]) and not saved["waiting"]

    wait_for_condition(is_recorded, 20, "the outbox has not noted what it sent")


def test_alert_is_delivered_by_both_mail_and_webhook(receivers):
    queue = build_outbox(receivers)
    queue.start(("mail", "url"))
    queue.enqueue_message(MESSAGE, ("mail", "url"))
    deliveries = wait_for_deliveries(receivers, 2)
    assert deliveries["mail"]["subject"] == "[hacloud] nodoha2 is off"
    assert deliveries["mail"]["envelope"][1:] == ["mail from:<site@example.org>", "rcpt to:<ops@example.org>"]
    assert deliveries["url"]["body"]["summary"] == "nodoha2 is off"
    wait_until_all_sent()
    assert queue.sent_marks == {"nodoha2": (1, True)}


def test_alert_mail_encodes_international_domains_and_needs_smtputf8_for_non_ascii_users(receivers):
    receivers.channels = replace(receivers.channels, mail="wache@müller.example")
    assert "250" in receivers.channels.send("mail", MESSAGE)
    receivers.channels = replace(receivers.channels, mail="jörg@müller.example")
    with pytest.raises(SendError, match=r"does not accept the address jörg@"):
        receivers.channels.send("mail", MESSAGE)
    receivers.offers = "SMTPUTF8"
    assert "250" in receivers.channels.send("mail", MESSAGE)
    assert [delivery["envelope"][2] for delivery in receivers.got] == [
        "rcpt to:<wache@xn--mller-kva.example>",
        "rcpt to:<jörg@xn--mller-kva.example>",
    ]
    assert "To: jörg@xn--mller-kva.example" in receivers.got[1]["raw"]


@pytest.mark.parametrize("mail", [0, 451, 550])
@pytest.mark.parametrize("web", [0, 302, 404, 500])
def test_undelivered_alert_survives_a_restart_and_is_sent_later_with_its_original_time(receivers, mail, web, capfd):
    receivers.mail, receivers.web = mail, web
    queue = build_outbox(receivers)
    queue.enqueue_message(MESSAGE, ("mail", "url"))
    assert (queue.flush_channel("mail"), queue.flush_channel("url")) == (False, False)
    assert queue.sent_marks == {}
    receivers.mail, receivers.web = 250, 200
    restarted = build_outbox(receivers)  # the program was restarted meanwhile
    assert (restarted.flush_channel("mail"), restarted.flush_channel("url")) == (True, True)
    deliveries = wait_for_deliveries(receivers, 2)
    assert "Tue, 14 Nov 2023 22:13:20 +0000" in deliveries["mail"]["date"]
    assert deliveries["mail"]["text"].startswith("This message is of 2023-11-14")
    assert deliveries["url"]["body"]["at"] == NOW
    output = capfd.readouterr().out
    assert "secret" not in output
    assert output.count("not sent by") == 2


def test_alert_stays_queued_while_the_mail_server_and_webhook_are_down(receivers, capfd):
    receivers.close()
    queue = build_outbox(receivers)
    queue.enqueue_message(MESSAGE, ("mail", "url"))
    assert (queue.flush_channel("mail"), queue.flush_channel("url")) == (False, False)
    output = capfd.readouterr().out
    assert f"the mail server {receivers.channels.relay} cannot be used: Connection refused: nodoha2" in output
    assert "cannot be reached: Connection refused: nodoha2" in output


def test_hung_mail_server_does_not_delay_the_webhook_alert(receivers):
    receivers.mail = 0
    queue = build_outbox(receivers)
    queue.start(("mail", "url"))
    started_at = time.monotonic()
    queue.enqueue_message(MESSAGE, ("mail", "url"))
    assert "url" in wait_for_deliveries(receivers, 1)
    assert time.monotonic() - started_at < scale_timeout(5)
    receivers.mail = 250
    assert "mail" in wait_for_deliveries(receivers, 2)
    wait_until_all_sent()


def test_slow_mail_server_receives_the_alert_only_once(receivers, monkeypatch):
    """The server has the mail and scans it for viruses. A retry would send it twice."""
    take_mail = receivers.take_mail

    def take_mail_slowly(*mail):
        take_mail(*mail)
        time.sleep(1.5)

    monkeypatch.setattr(receivers, "take_mail", take_mail_slowly)
    queue = build_outbox(receivers)
    queue.enqueue_message(MESSAGE, ("mail",))
    assert queue.flush_channel("mail")
    assert len(receivers.got) == 1


def test_alert_that_the_webhook_rejects_is_dropped_after_a_day_if_the_mail_arrived(receivers):
    receivers.web = 400
    queue = build_outbox(receivers)
    queue.enqueue_message(replace(MESSAGE, at=time.time() - 90000), ("mail", "url"))
    assert (queue.flush_channel("mail"), queue.flush_channel("url")) == (True, True)
    queue.enqueue_message(replace(MESSAGE, id="new", at=time.time(), marks={"a": (1, True)}), ("mail", "url"))
    assert (queue.flush_channel("mail"), queue.flush_channel("url")) == (True, False)


def test_alert_queued_by_a_node_without_quorum_is_obsolete_once_its_peers_have_reported_its_outage(receivers):
    queue = build_outbox(receivers)
    queue.enqueue_message(replace(MESSAGE, marks={"site": (1, True)}, alone=0), ("mail",))
    assert queue.get_expected_marks() == {"site": (1, True)}
    queue.record_sent_marks({"nodoha": (1, True)})
    assert queue.get_expected_marks() == {"nodoha": (1, True)}


def test_rejected_alert_neither_blocks_the_next_alert_nor_is_resent_after_it():
    sent = []

    def send(_channel, message):
        sent.append(message.id)
        if message.id == "a":
            raise SendError("550 no", answered=True)
        return "well"

    queue = Outbox("nodoha", send, dict)
    for name in ("a", "b"):
        queue.enqueue_message(replace(MESSAGE, id=name, marks={name: (1, True)}), ("mail",))
    assert queue.flush_channel("mail") is True
    assert sent == ["a", "b"]


def test_alert_that_another_node_has_sent_is_not_sent_again(receivers):
    receivers.mail = 451
    queue = build_outbox(receivers, {"nodoha2": (1, True)})
    queue.enqueue_message(MESSAGE, ("mail",))
    assert queue.flush_channel("mail") is True
    assert receivers.got == []


def test_alert_delivered_by_webhook_is_still_sent_by_mail(receivers):
    """Both channels run at once. Here the webhook delivers while the mail sender queries the other nodes."""
    queue = build_outbox(receivers)
    peer_queries = iter([lambda: queue.flush_channel("url"), dict, dict])
    queue.read_peer_marks = lambda: next(peer_queries)() and {}
    queue.enqueue_message(MESSAGE, ("mail", "url"))
    assert queue.flush_channel("mail") is True
    assert {delivery["way"] for delivery in receivers.got} == {"mail", "url"}


def test_alert_queued_by_a_node_without_quorum_is_dropped_only_if_its_peers_already_reported_its_outage(receivers):
    alone = replace(MESSAGE, marks={"site": (1, True)}, alone=0)
    queue = build_outbox(receivers, {"nodoha": (1, True)})
    queue.enqueue_message(alone, ("mail",))
    assert queue.flush_channel("mail") is True
    assert receivers.got == []
    outbox.OUTBOX_FILE.unlink()
    queue = build_outbox(receivers, {"nodoha2": (1, True)})
    queue.enqueue_message(alone, ("mail",))
    assert queue.flush_channel("mail") is True
    assert len(receivers.got) == 1


def test_full_alert_queue_drops_the_oldest_messages(receivers, monkeypatch, capfd):
    monkeypatch.setattr(outbox, "MAX_QUEUED_MESSAGES", 3)
    queue = build_outbox(receivers)
    for number in range(5):
        queue.enqueue_message(replace(MESSAGE, id=str(number), summary=f"number {number}", marks={}), ("mail",))
    assert queue.flush_channel("mail")
    assert [delivery["subject"][-1] for delivery in receivers.got] == ["2", "3", "4"]
    assert "number 0" in capfd.readouterr().out


def test_alert_queue_file_is_root_only_and_a_write_failure_does_not_stop_delivery(
    receivers, tmp_path, monkeypatch, capfd
):
    queue = build_outbox(receivers)
    queue.enqueue_message(MESSAGE, ("mail",))
    assert outbox.OUTBOX_FILE.stat().st_mode & 0o777 == 0o600
    (tmp_path / "file").touch()
    monkeypatch.setattr(outbox, "OUTBOX_FILE", tmp_path / "file/alerts")
    assert queue.flush_channel("mail") is True
    assert "not on disk" in capfd.readouterr().out


@pytest.mark.parametrize(
    "text", ["", "[]", "{}", '{"told": 5, "waiting": []}', '{"told": {}, "waiting": [{"message": {}}]}']
)
def test_invalid_alert_queue_file_is_ignored(receivers, text):
    outbox.OUTBOX_FILE.parent.mkdir()
    outbox.OUTBOX_FILE.write_text(text)
    assert build_outbox(receivers).sent_marks == {}


def test_heartbeat_to_an_external_monitoring_service_is_sent_as_an_http_request(receivers):
    assert receivers.channels.send_heartbeat() == "answered 200 you asked for …"
    assert receivers.got[0]["way"] == "alive"


def test_sending_a_test_alert_reports_the_responses_of_the_mail_server_webhook_and_heartbeat_url(receivers, capsys):
    channels.CHANNELS_FILE.write_text(json.dumps({"": "x", **vars(receivers.channels)}))
    receivers.web = 403
    delivery_check.main(delivery_check.Values("nodoha"))
    assert json.loads(capsys.readouterr().out) == {
        "mail": [True, "the mail server answered 250 taken"],
        "url": [False, "answered 403 Forbidden you asked for …"],
        "alive": [False, "answered 403 Forbidden you asked for …"],
    }
    assert receivers.got[0]["subject"] == "[hacloud] test message from nodoha"


@pytest.mark.parametrize(("text", "message"), [(None, "no mail address and no webhook"), ("[]", "deploy again")])
def test_sending_a_test_alert_fails_if_no_mail_or_webhook_is_configured_or_the_config_file_is_invalid(
    text, message, capsys
):
    if text is not None:
        channels.CHANNELS_FILE.write_text(text)
    with pytest.raises(SystemExit) as exit_info:
        delivery_check.main(delivery_check.Values("nodoha"))
    assert message in f"{capsys.readouterr().err}{exit_info.value}"
    assert (exit_info.value.code == 3) == (text is None)


def test_webhook_url_must_use_http_or_https():
    with pytest.raises(SendError, match="must begin with http"):
        Channels(url="file:///etc/passwd").send("url", MESSAGE)


@pytest.mark.parametrize(("channel", "code"), [("url", 429), ("url", 500), ("url", 503), ("mail", 451)])
def test_temporary_delivery_failure_preserves_the_order_of_alerts(receivers, channel, code):
    def send(channel, message):
        receivers.mail, receivers.web = (code, code) if next(attempts) == 0 else (250, 200)
        return receivers.channels.send(channel, message)

    attempts, queue = itertools.count(), Outbox("nodoha", send, dict)
    for name in ("down", "served again"):
        queue.enqueue_message(replace(MESSAGE, id=name[:4], at=time.time(), summary=name, marks={}), (channel,))
    assert (queue.flush_channel(channel), receivers.got) == (False, [])
    assert queue.flush_channel(channel)
    assert ["down" in str(arrival) for arrival in receivers.got] == [True, False]


def test_webhook_retry_honours_the_retry_after_header(receivers, monkeypatch):
    answer, times = receivers.answer, []

    def throttle_once(request, body):
        times.append(time.monotonic())
        if len(times) > 1:
            return answer(request, body)
        request.send_response(429)
        request.send_header("Retry-After", "1")
        return request.end_headers()

    monkeypatch.setattr(receivers, "answer", throttle_once)
    queue = build_outbox(receivers)
    queue.enqueue_message(MESSAGE, ("url",))
    queue.start(("url",))
    wait_until_all_sent()
    assert times[1] - times[0] >= 1


@pytest.mark.parametrize("channel", ["url", "mail"])
def test_queued_alerts_are_dropped_when_their_channel_is_no_longer_configured(receivers, channel):
    queue = Outbox("nodoha", replace(receivers.channels, **{channel: ""}).send, dict)
    queue.enqueue_message(MESSAGE, (channel,))
    assert (queue.flush_channel(channel), queue.get_expected_marks(), receivers.got) == (True, {}, [])


def test_smtp_error_after_the_mail_was_accepted_still_counts_as_delivered(receivers):
    receivers.goodbye = b"421 closing\r\n"
    assert "250" in receivers.channels.send("mail", MESSAGE)
