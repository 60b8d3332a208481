"""A mail server and a webhook that take what the nodes send, or do not: for the unit tests, and in the lab's network.

``python -m tests.receivers ADDRESS FILE`` listens at ADDRESS, ports 2525 and 8025, and adds a line of JSON to FILE for
each thing that arrives.
"""

import json
import sys
import threading
import time
from collections.abc import Callable
from email import message_from_bytes
from email.policy import default
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Any

MAIL, WEB = 2525, 8025


class Receivers:
    """Both at ``address``. ``mail`` and ``web`` say what they do: the code that they answer, 0 to hang.

    ``got``: what was taken.
    """

    def __init__(self, address: str = "127.0.0.1", ports: tuple[int, int] = (0, 0)) -> None:
        """Listen; not yet where the port is another one's."""
        self.mail, self.web = 250, 200
        self.offers = ""  # an extension of SMTP
        self.goodbye = b"221 bye\r\n"
        self.got: list[dict[str, Any]] = []
        self.told: Callable[[dict[str, Any]], None] = self.got.append
        self.over = threading.Event()
        ThreadingTCPServer.allow_reuse_address = True
        ours = self

        class Smtp(StreamRequestHandler):
            def handle(self) -> None:
                ours.converse(self)

        class Http(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                ours.answer(self, json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

            def do_GET(self) -> None:
                ours.answer(self, {})

            def log_message(self, *_: Any) -> None:
                """Say nothing."""

        self.servers = (ThreadingTCPServer((address, ports[0]), Smtp), ThreadingHTTPServer((address, ports[1]), Http))
        for one in self.servers:
            one.daemon_threads = True
            threading.Thread(target=one.serve_forever, args=(0.05,), daemon=True).start()

    @property
    def relay(self) -> str:
        """The mail server, as site_mail_relay has it."""
        return "{}:{}".format(*self.servers[0].server_address)

    @property
    def url(self) -> str:
        """The webhook."""
        return "http://{}:{}/hook/a-secret-word?key=another-secret".format(*self.servers[1].server_address)

    def close(self) -> None:
        """Be away."""
        self.over.set()
        for one in self.servers:
            one.shutdown()
            one.server_close()

    def converse(self, one: StreamRequestHandler) -> None:
        """Speak SMTP."""
        if not self.mail:
            self.over.wait(60)
            return
        one.wfile.write(b"220 here\r\n")
        envelope: list[str] = []
        for line in one.rfile:
            word = line.strip().upper()
            if word == b"DATA":
                one.wfile.write(b"354 go\r\n")
                text = b""
                while (more := one.rfile.readline()) not in (b".\r\n", b""):
                    text += more.removeprefix(b".") if more.startswith(b"..") else more
                self.take_mail(text, envelope)
                one.wfile.write(b"250 taken\r\n")
            elif word.startswith(b"RCPT") and self.mail >= 400:
                one.wfile.write(f"{self.mail} not for me\r\n".encode())
            else:
                envelope.append(line.decode().strip())
                if word.startswith(b"EHLO") and self.offers:
                    one.wfile.write(f"250-here\r\n250 {self.offers}\r\n".encode())
                    continue
                one.wfile.write(self.goodbye if word == b"QUIT" else b"250 well\r\n")
                if word == b"QUIT":
                    return

    def take_mail(self, text: bytes, envelope: list[str]) -> None:
        """Keep a mail."""
        mail = message_from_bytes(text, policy=default)
        found = {"way": "mail", "at": time.time(), "envelope": list(envelope), "raw": text.decode("utf-8", "replace")}
        self.told(found | {"subject": str(mail["Subject"]), "date": str(mail["Date"]), "text": mail.get_content()})

    def answer(self, one: BaseHTTPRequestHandler, body: dict[str, Any]) -> None:
        """Answer a request, and keep it where it is taken."""
        if not self.web:
            self.over.wait(60)
            return
        if self.web < 300:
            self.told({"way": "url" if body else "alive", "at": time.time(), "path": one.path, "body": body})
        one.send_response(self.web)
        one.end_headers()
        one.wfile.write(f"you asked for {one.path}".encode())


def main(address: str, file: str) -> None:
    """Take all, for ever."""
    there, lock = Receivers(address, (MAIL, WEB)), threading.Lock()

    def write(found: dict[str, Any]) -> None:
        with lock, Path(file).open("a") as kept:
            kept.write(f"{json.dumps(found)}\n")

    there.told = write
    threading.Event().wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
