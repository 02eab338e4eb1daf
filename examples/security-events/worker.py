"""A pool of workers. Each takes an alert from the queue, and opens a ticket: here, a file in the folder `tickets`."""

import argparse
import json
import signal
import uuid
from dataclasses import asdict

import logins
import trio
from model import Alert

from barnabas.client import ShareConsumer, ShareRecord
from barnabas.client.schemas import SchemaDeserializer

TICKETS = trio.Path("tickets")


async def work(concurrency: int, seconds: float) -> None:
    async def open_ticket(record: ShareRecord[bytes | None, Alert]) -> None:
        print("working on", record.value, flush=True)
        await trio.sleep(seconds)  # in the place of a call to a slow ticket system
        draft = TICKETS / f".{uuid.uuid4()}"
        await draft.write_text(json.dumps(asdict(record.value), default=str) + "\n")
        # After a crash, the queue delivers an alert again. It then gets the same name, so there is still one ticket.
        await draft.replace(TICKETS / f"{record.partition}-{record.offset}.json")

    await TICKETS.mkdir(exist_ok=True)
    async with ShareConsumer(
        logins.bootstrap(),
        group="responders",
        topics="alerts",
        value_deserializer=SchemaDeserializer(logins.registry("responder"), Alert),
        **logins.security("responder"),
    ) as queue:
        signal.signal(signal.SIGTERM, lambda *_: queue.stop())
        await queue.run(open_ticket, concurrency=concurrency)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--concurrency", type=int, default=1, help="the alerts that this process handles at once")
    parser.add_argument("--seconds", type=float, default=0, help="how long a ticket takes")
    options = parser.parse_args()
    trio.run(work, options.concurrency, options.seconds)
