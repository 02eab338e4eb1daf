"""The programs on the guide's page for asyncio."""

import re
from pathlib import Path

from tests.support.client.guide import ADDRESS

PAGE = Path(__file__).resolve().parents[3] / "docs" / "applications" / "asyncio.md"
FIRST, SERVICE, CALLBACKS, MOVED = re.findall(r"```python\n(.*?)```", PAGE.read_text(), re.DOTALL)
WITH_AIOKAFKA = """
import asyncio
import json

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

BOOTSTRAP = "127.0.0.1:9092"


async def main():
    producer = AIOKafkaProducer(
        bootstrap_servers=BOOTSTRAP, linger_ms=5, value_serializer=lambda value: json.dumps(value).encode()
    )
    await producer.start()
    try:
        pending = await producer.send("payments", {"amount": 3}, key=b"anna")
        await producer.send_and_wait("payments", {"amount": 4}, key=b"anna")
        await pending
    finally:
        await producer.stop()

    consumer = AIOKafkaConsumer(
        "payments",
        bootstrap_servers=BOOTSTRAP,
        group_id="ledger",
        auto_offset_reset="earliest",
        enable_auto_commit=False,
        value_deserializer=json.loads,
    )
    await consumer.start()
    try:
        amounts = []
        while len(amounts) < 2:
            for records in (await consumer.getmany(timeout_ms=1000, max_records=100)).values():
                amounts += [record.value["amount"] for record in records]
        await consumer.commit()
        print(amounts)
    finally:
        await consumer.stop()


asyncio.run(main())
"""


def at(bootstrap, program):
    return ADDRESS.sub(f'BOOTSTRAP = "{bootstrap}"', program)


def run(bootstrap, *programs):
    for program in programs:
        exec(compile(at(bootstrap, program), str(PAGE), "exec"), {})
