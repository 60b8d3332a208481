"""Request unique shop pages from the virtual IP at a fixed rate, until the time is up or the input is closed.

Run it in the crawler's network namespace, with the host name, the rate and the seconds as arguments.
It prints the number of answers with each status, as JSON.
"""

import asyncio
import json
import ssl
import sys
from collections import Counter
from contextlib import closing
from uuid import uuid4

from tests.lab.nodes import VIP
from tests.real_visitors.trace import BOT

CRAWLER_NETWORK = "10.0.4.0/22"
CRAWLER_ADDRESSES = tuple(f"10.0.{4 + number // 250}.{number % 250 + 1}" for number in range(1000))
MAX_OPEN_REQUESTS, TIMEOUT_SECONDS = 900, 30


def build_unique_path() -> str:
    return f"/shop/?crawl={uuid4().hex}"


async def request_page(host: str, address: str, context: ssl.SSLContext, statuses: Counter[str]) -> None:
    headers = "".join(f"{name}: {value}\r\n" for name, value in (BOT | {"Host": host, "Connection": "close"}).items())
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            reader, writer = await asyncio.open_connection(
                VIP, 443, ssl=context, server_hostname=host, local_addr=(address, 0)
            )
            with closing(writer):
                writer.write(f"GET {build_unique_path()} HTTP/1.1\r\n{headers}\r\n".encode())
                statuses[(await reader.read())[9:12].decode() or "no answer"] += 1
    except OSError:  # includes timeouts
        statuses["no answer"] += 1


async def main(host: str, rate: float, seconds: float) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    loop, statuses, tasks = asyncio.get_running_loop(), Counter[str](), set[asyncio.Task[None]]()
    input_closed, started_at = asyncio.Event(), loop.time()
    loop.add_reader(sys.stdin, input_closed.set)
    for number in range(int(rate * seconds)):
        await asyncio.sleep(started_at + number / rate - loop.time())
        if input_closed.is_set():
            break
        if len(tasks) >= MAX_OPEN_REQUESTS:
            statuses["not sent"] += 1
            continue
        address = CRAWLER_ADDRESSES[number % len(CRAWLER_ADDRESSES)]
        tasks.add(task := asyncio.create_task(request_page(host, address, context, statuses)))
        task.add_done_callback(tasks.discard)
    print(json.dumps({**statuses, "still waiting": len(tasks)}))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], float(sys.argv[2]), float(sys.argv[3])))
