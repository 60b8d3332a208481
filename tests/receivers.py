"""A mail server and a webhook that accept or reject the nodes' alerts, for unit tests and in the lab's network.

``python -m tests.receivers ADDRESS FILE`` listens on ports 2525 and 8025, and appends a line of JSON to FILE for each
message.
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
    """Both servers. ``mail`` and ``web`` are their response codes (0: hang). ``got`` lists accepted messages."""

    def __init__(self, address: str = "127.0.0.1", ports: tuple[int, int] = (0, 0)) -> None:
        """Start both servers. Port 0 selects a free port."""
        self.mail, self.web = 250, 200
        self.offers = ""  # an extension of SMTP
        self.goodbye = b"221 bye\r\n"
        self.got: list[dict[str, Any]] = []
        self.told: Callable[[dict[str, Any]], None] = self.got.append
        self.over = threading.Event()
        ThreadingTCPServer.allow_reuse_address = True
        receivers = self

        class Smtp(StreamRequestHandler):
            def handle(self) -> None:
                receivers.converse(self)

        class Http(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                receivers.answer(self, json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

            def do_GET(self) -> None:
                receivers.answer(self, {})

            def log_message(self, *_: Any) -> None:
                """Suppress the request log."""

        self.servers = (ThreadingTCPServer((address, ports[0]), Smtp), ThreadingHTTPServer((address, ports[1]), Http))
        for server in self.servers:
            server.daemon_threads = True
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()

    @property
    def relay(self) -> str:
        """The mail server's address, in the format of ``site_mail_relay``."""
        return "{}:{}".format(*self.servers[0].server_address)

    @property
    def url(self) -> str:
        """The webhook."""
        return "http://{}:{}/hook/a-secret-word?key=another-secret".format(*self.servers[1].server_address)

    def close(self) -> None:
        """Stop both servers."""
        self.over.set()
        for server in self.servers:
            server.shutdown()
            server.server_close()

    def converse(self, handler: StreamRequestHandler) -> None:
        """Handle one SMTP session."""
        if not self.mail:
            self.over.wait(60)
            return
        handler.wfile.write(b"220 here\r\n")
        envelope: list[str] = []
        for line in handler.rfile:
            command = line.strip().upper()
            if command == b"DATA":
                handler.wfile.write(b"354 go\r\n")
                text = b""
                while (data_line := handler.rfile.readline()) not in (b".\r\n", b""):
                    text += data_line.removeprefix(b".") if data_line.startswith(b"..") else data_line
                self.take_mail(text, envelope)
                handler.wfile.write(b"250 taken\r\n")
            elif command.startswith(b"RCPT") and self.mail >= 400:
                handler.wfile.write(f"{self.mail} not for me\r\n".encode())
            else:
                envelope.append(line.decode().strip())
                if command.startswith(b"EHLO") and self.offers:
                    handler.wfile.write(f"250-here\r\n250 {self.offers}\r\n".encode())
                    continue
                handler.wfile.write(self.goodbye if command == b"QUIT" else b"250 well\r\n")
                if command == b"QUIT":
                    return

    def take_mail(self, text: bytes, envelope: list[str]) -> None:
        """Record a mail."""
        mail = message_from_bytes(text, policy=default)
        message = {"way": "mail", "at": time.time(), "envelope": list(envelope), "raw": text.decode("utf-8", "replace")}
        self.told(message | {"subject": str(mail["Subject"]), "date": str(mail["Date"]), "text": mail.get_content()})

    def answer(self, handler: BaseHTTPRequestHandler, body: dict[str, Any]) -> None:
        """Respond to a request, and record it if it is accepted."""
        if not self.web:
            self.over.wait(60)
            return
        if self.web < 300:
            self.told({"way": "url" if body else "alive", "at": time.time(), "path": handler.path, "body": body})
        handler.send_response(self.web)
        handler.end_headers()
        handler.wfile.write(f"you asked for {handler.path}".encode())


def main(address: str, file: str) -> None:
    """Accept and record all messages until the process is killed."""
    receivers, lock = Receivers(address, (MAIL, WEB)), threading.Lock()

    def write(message: dict[str, Any]) -> None:
        with lock, Path(file).open("a") as log:
            log.write(f"{json.dumps(message)}\n")

    receivers.told = write
    threading.Event().wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
