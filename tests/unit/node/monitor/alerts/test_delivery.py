"""Messages on their way to a real mail server and a real webhook: away, slow, refusing. Nothing is lost."""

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
def people(tmp_path, monkeypatch):
    monkeypatch.setattr(outbox, "OUTBOX_FILE", tmp_path / "kept/alerts")
    monkeypatch.setattr(channels, "CHANNELS_FILE", tmp_path / "alerts.json")
    monkeypatch.setattr(channels, "RESPONSE_TIMEOUT_SECONDS", 0.5)
    monkeypatch.setattr(outbox, "RETRY_DELAYS_SECONDS", (0.05,))
    there = Receivers()
    there.set = Channels("hacloud", "ops@example.org", "site@example.org", there.relay, there.url, there.url)
    yield there
    there.close()


def box(people, told=None):
    return Outbox("nodoha", people.set.send, lambda: told or {})


def arrived(people, number):
    end = time.monotonic() + 20
    while len(people.got) < number and time.monotonic() < end:
        time.sleep(0.02)
    return {one["way"]: one for one in people.got}


def all_sent():
    """Wait for the senders' threads: people have a message before its sender knows that."""

    def noted():
        kept = json.loads(outbox.OUTBOX_FILE.read_text())
        return bool(kept["told"]) and not kept["waiting"]

    wait_for_condition(noted, 20, "the outbox has not noted what it sent")


def test_a_message_goes_both_ways(people):
    there = box(people)
    there.start(("mail", "url"))
    there.enqueue_message(MESSAGE, ("mail", "url"))
    got = arrived(people, 2)
    assert got["mail"]["subject"] == "[hacloud] nodoha2 is off"
    assert got["mail"]["envelope"][1:] == ["mail FROM:<site@example.org>", "rcpt TO:<ops@example.org>"]
    assert got["url"]["body"]["summary"] == "nodoha2 is off"
    all_sent()
    assert there.sent_marks == {"nodoha2": (1, True)}


def test_an_address_may_have_letters_of_any_language_where_the_mail_server_takes_them(people):
    people.set = replace(people.set, mail="wache@müller.example")
    assert "250" in people.set.send("mail", MESSAGE)
    people.set = replace(people.set, mail="jörg@müller.example")
    with pytest.raises(SendError, match=r"takes no address such as jörg@"):
        people.set.send("mail", MESSAGE)
    people.offers = "SMTPUTF8"
    assert "250" in people.set.send("mail", MESSAGE)
    assert [one["envelope"][2] for one in people.got] == [
        "rcpt TO:<wache@xn--mller-kva.example>",
        "rcpt TO:<jörg@xn--mller-kva.example>",
    ]
    assert "To: jörg@xn--mller-kva.example" in people.got[1]["raw"]


@pytest.mark.parametrize("mail", [0, 451, 550])
@pytest.mark.parametrize("web", [0, 302, 404, 500])
def test_what_is_not_taken_waits_and_comes_later_with_its_time(people, mail, web, capfd):
    people.mail, people.web = mail, web
    there = box(people)
    there.enqueue_message(MESSAGE, ("mail", "url"))
    assert (there.flush_channel("mail"), there.flush_channel("url")) == (False, False)
    assert there.sent_marks == {}
    people.mail, people.web = 250, 200
    again = box(people)  # the program was restarted meanwhile
    assert (again.flush_channel("mail"), again.flush_channel("url")) == (True, True)
    got = arrived(people, 2)
    assert "Tue, 14 Nov 2023 22:13:20 +0000" in got["mail"]["date"]
    assert got["mail"]["text"].startswith("This message is of 2023-11-14")
    assert got["url"]["body"]["at"] == NOW
    said = capfd.readouterr().out
    assert "secret" not in said
    assert said.count("not sent by") == 2


def test_a_server_that_is_away_is_waited_for(people, capfd):
    people.close()
    there = box(people)
    there.enqueue_message(MESSAGE, ("mail", "url"))
    assert (there.flush_channel("mail"), there.flush_channel("url")) == (False, False)
    said = capfd.readouterr().out
    assert f"the mail server {people.set.relay} cannot be used: Connection refused: nodoha2" in said
    assert "cannot be reached: Connection refused: nodoha2" in said


def test_a_mail_server_that_hangs_delays_no_webhook(people):
    people.mail = 0
    there = box(people)
    there.start(("mail", "url"))
    begun = time.monotonic()
    there.enqueue_message(MESSAGE, ("mail", "url"))
    assert "url" in arrived(people, 1)
    assert time.monotonic() - begun < scale_timeout(5)
    people.mail = 250
    assert "mail" in arrived(people, 2)
    all_sent()


def test_a_mail_server_may_take_its_time_and_gets_the_mail_once(people, monkeypatch):
    """It has the mail, and looks for viruses: who asks again sends it twice."""
    take = people.take_mail

    def slowly(*mail):
        take(*mail)
        time.sleep(1.5)

    monkeypatch.setattr(people, "take_mail", slowly)
    there = box(people)
    there.enqueue_message(MESSAGE, ("mail",))
    assert there.flush_channel("mail")
    assert len(people.got) == 1


def test_a_webhook_that_never_takes_a_message_gets_it_for_a_day_if_a_mail_has_arrived(people):
    people.web = 400
    there = box(people)
    there.enqueue_message(replace(MESSAGE, at=time.time() - 90000), ("mail", "url"))
    assert (there.flush_channel("mail"), there.flush_channel("url")) == (True, True)
    there.enqueue_message(replace(MESSAGE, id="new", at=time.time(), marks={"a": (1, True)}), ("mail", "url"))
    assert (there.flush_channel("mail"), there.flush_channel("url")) == (True, False)


def test_what_a_node_alone_could_not_say_is_not_told_once_the_others_spoke_of_it(people):
    there = box(people)
    there.enqueue_message(replace(MESSAGE, marks={"site": (1, True)}, alone=0), ("mail",))
    assert there.get_expected_marks() == {"site": (1, True)}
    there.record_sent_marks({"nodoha": (1, True)})
    assert there.get_expected_marks() == {"nodoha": (1, True)}


def test_a_rejected_message_neither_holds_up_nor_follows_the_next():
    sent = []

    def send(_channel, message):
        sent.append(message.id)
        if message.id == "a":
            raise SendError("550 no", answered=True)
        return "well"

    there = Outbox("nodoha", send, dict)
    for name in ("a", "b"):
        there.enqueue_message(replace(MESSAGE, id=name, marks={name: (1, True)}), ("mail",))
    assert there.flush_channel("mail") is True
    assert sent == ["a", "b"]


def test_what_another_node_has_told_is_not_sent_again(people):
    people.mail = 451
    there = box(people, {"nodoha2": (1, True)})
    there.enqueue_message(MESSAGE, ("mail",))
    assert there.flush_channel("mail") is True
    assert people.got == []


def test_a_message_that_one_way_has_taken_still_goes_the_other(people):
    """Both are tried at once: here the webhook takes it while the mail asks what the others have told."""
    there = box(people)
    hear = iter([lambda: there.flush_channel("url"), dict, dict])
    there.read_peer_marks = lambda: next(hear)() and {}
    there.enqueue_message(MESSAGE, ("mail", "url"))
    assert there.flush_channel("mail") is True
    assert {one["way"] for one in people.got} == {"mail", "url"}


def test_what_was_written_without_a_majority_goes_where_the_others_told_of_this_node(people):
    alone = replace(MESSAGE, marks={"site": (1, True)}, alone=0)
    there = box(people, {"nodoha": (1, True)})
    there.enqueue_message(alone, ("mail",))
    assert there.flush_channel("mail") is True
    assert people.got == []
    outbox.OUTBOX_FILE.unlink()
    there = box(people, {"nodoha2": (1, True)})
    there.enqueue_message(alone, ("mail",))
    assert there.flush_channel("mail") is True
    assert len(people.got) == 1


def test_no_more_than_a_hundred_wait_and_the_newest_stay(people, monkeypatch, capfd):
    monkeypatch.setattr(outbox, "MAX_QUEUED_MESSAGES", 3)
    there = box(people)
    for number in range(5):
        there.enqueue_message(replace(MESSAGE, id=str(number), summary=f"number {number}", marks={}), ("mail",))
    assert there.flush_channel("mail")
    assert [one["subject"][-1] for one in people.got] == ["2", "3", "4"]
    assert "number 0" in capfd.readouterr().out


def test_what_waits_is_for_root_alone_and_a_full_disk_stops_nothing(people, tmp_path, monkeypatch, capfd):
    there = box(people)
    there.enqueue_message(MESSAGE, ("mail",))
    assert outbox.OUTBOX_FILE.stat().st_mode & 0o777 == 0o600
    (tmp_path / "file").touch()
    monkeypatch.setattr(outbox, "OUTBOX_FILE", tmp_path / "file/alerts")
    assert there.flush_channel("mail") is True
    assert "not on disk" in capfd.readouterr().out


@pytest.mark.parametrize(
    "text", ["", "[]", "{}", '{"told": 5, "waiting": []}', '{"told": {}, "waiting": [{"message": {}}]}']
)
def test_a_file_of_another_kind_is_nothing(people, text):
    outbox.OUTBOX_FILE.parent.mkdir()
    outbox.OUTBOX_FILE.write_text(text)
    assert box(people).sent_marks == {}


def test_a_sign_of_life_is_a_request(people):
    assert people.set.send_heartbeat() == "answered 200 you asked for …"
    assert people.got[0]["way"] == "alive"


def test_the_test_message_says_what_was_answered(people, capsys):
    channels.CHANNELS_FILE.write_text(json.dumps({"": "x", **vars(people.set)}))
    people.web = 403
    delivery_check.main(delivery_check.Values("nodoha"))
    assert json.loads(capsys.readouterr().out) == {
        "mail": [True, "the mail server answered 250 taken"],
        "url": [False, "answered 403 Forbidden you asked for …"],
        "alive": [False, "answered 403 Forbidden you asked for …"],
    }
    assert people.got[0]["subject"] == "[hacloud] test message from nodoha"


@pytest.mark.parametrize(("text", "words"), [(None, "no mail address and no webhook"), ("[]", "deploy again")])
def test_without_anybody_to_tell_the_test_says_so(text, words, capsys):
    if text is not None:
        channels.CHANNELS_FILE.write_text(text)
    with pytest.raises(SystemExit) as ending:
        delivery_check.main(delivery_check.Values("nodoha"))
    assert words in f"{capsys.readouterr().err}{ending.value}"
    assert (ending.value.code == 3) == (text is None)


def test_only_http_is_spoken():
    with pytest.raises(SendError, match="must begin with http"):
        Channels(url="file:///etc/passwd").send("url", MESSAGE)


@pytest.mark.parametrize(("channel", "code"), [("url", 429), ("url", 500), ("url", 503), ("mail", 451)])
def test_a_temporary_failure_keeps_the_order(people, channel, code):
    def send(channel, message):
        people.mail, people.web = (code, code) if next(attempts) == 0 else (250, 200)
        return people.set.send(channel, message)

    attempts, there = itertools.count(), Outbox("nodoha", send, dict)
    for name in ("down", "served again"):
        there.enqueue_message(replace(MESSAGE, id=name[:4], at=time.time(), summary=name, marks={}), (channel,))
    assert (there.flush_channel(channel), people.got) == (False, [])
    assert there.flush_channel(channel)
    assert ["down" in str(arrival) for arrival in people.got] == [True, False]


def test_retry_after_is_obeyed(people, monkeypatch):
    answer, times = people.answer, []

    def throttle_once(request, body):
        times.append(time.monotonic())
        if len(times) > 1:
            return answer(request, body)
        request.send_response(429)
        request.send_header("Retry-After", "1")
        return request.end_headers()

    monkeypatch.setattr(people, "answer", throttle_once)
    there = box(people)
    there.enqueue_message(MESSAGE, ("url",))
    there.start(("url",))
    all_sent()
    assert times[1] - times[0] >= 1


@pytest.mark.parametrize("channel", ["url", "mail"])
def test_a_channel_that_was_unset_gives_up_its_queue(people, channel):
    there = Outbox("nodoha", replace(people.set, **{channel: ""}).send, dict)
    there.enqueue_message(MESSAGE, (channel,))
    assert (there.flush_channel(channel), there.get_expected_marks(), people.got) == (True, {}, [])


def test_an_error_after_the_mail_was_accepted_does_not_send_it_again(people):
    people.goodbye = b"421 closing\r\n"
    assert "250" in people.set.send("mail", MESSAGE)
