"""Writes a program for a seed. It is source text, because the clients treat a `for` statement differently from calls.

The blocking form is the async one without `async` and `await`. A fault may strike at each `step()`.
"""

import random
import re
from dataclasses import dataclass
from textwrap import indent

FAMILIES = ("readers", "transfers", "readers", "exactly once", "readers", "plain work", "readers", "queue")
_END = "\n    if witness.is_over:\n        break"
_WORK = "await work(producer, got)"
LOOPS = [
    f"async for got in consumer{way}:\n    {_WORK}{_END}" for way in ("", ".batches()", ".batches(3)", ".columns(3)")
]
CALLS = [
    f"while True:\n    got = await {call}\n    {_WORK}{_END}"
    for call in ("anext(consumer)", "consumer.read(3, 0.05)", "consumer.next_batch()", "consumer.read_columns(2, 0.05)")
]
HANDLE = "await consumer.handle(partial(handle, producer), DeadLetters(target, fatal=Exception))"
RUN = "await consumer.run(partial(handle, producer), concurrency=3, retry=Retry(attempts=1))"
OTHER_CALLS = (
    "await consumer.commit()",
    "await consumer.commit()",
    "await consumer.committed(consumer.assignment)",
    "await consumer.lag()",
    "await consumer.rewind()",
    "await consumer.offsets({(source, 0): 'latest'})",
    "consumer.position(source, 0)",
    "consumer.seek(source, 0, 0)",
    "consumer.pause(consumer.assignment); await sleep(0.002); consumer.resume(consumer.assignment)",
    "consumer.subscribe(source)",
    "consumer.unsubscribe(); consumer.subscribe(source)",
    "consumer.statistics(); producer.statistics()",
    "await producer.flush()",
    "await producer.send_columns_soon(target, [b'other'])",
)
_SHARED = """
async def work(producer, got):
    for value in values_of(got):
        witness.step()
        {pause}
        await producer.send_soon(target, value)
        witness.step()
        witness.finished.add(value)

async def handle(producer, record):
    await work(producer, record)
    if witness.is_over:
        raise Failure
"""
_TRANSFER = """await producer.send_soon(target, b"debit {name}")
witness.step()
await sleep(witness.pause())
witness.step()
await producer.send_soon(target, b"credit {name}")
witness.finished.add(b"{name}")"""


@dataclass
class Program:
    kind: str
    family: str
    fault: str
    fault_at: int
    text: str

    def __str__(self):
        return f"# {self.kind}, {self.family}: {self.fault} at step {self.fault_at}\n{self.text}"


def block(head, *lines):
    return head + ":\n" + indent("\n".join(lines), "    ")


def write(kind, seed):
    rng, family = random.Random(seed), FAMILIES[seed % len(FAMILIES)]
    fault = rng.choice(("exception", "exception", "cancellation", "Ctrl-C", "rebalance", "nothing"))
    pause = rng.choice(("await sleep(witness.pause())", "await sleep(witness.pause())", "pass"))
    if family == "plain work":
        fault, pause, tasks = (
            "nothing",
            "witness.compute(value); continue",
            [rng.choice((LOOPS[0], CALLS[0], HANDLE, RUN))],
        )
    else:
        tasks = {"readers": _readers, "transfers": _transfers, "exactly once": _copier, "queue": _workers}[family](rng)
    parts = [block(f"async def task_{number}(consumer, producer)", each) for number, each in enumerate(tasks)]
    text = "\n\n".join([_SHARED.format(pause=pause), *parts, _main(rng, tasks)])
    if kind == "blocking":
        text = re.sub(r"async |await |Async|async_|\ba(?=next|close)", "", text)
    return Program(kind, family, fault, rng.randrange(1, 8 if family == "transfers" else 40), text)


def _readers(rng):
    tasks = [rng.choice([LOOPS[0]] * 4 + LOOPS + CALLS) for _ in range(rng.choice((1, 1, 2, 4)))]
    if rng.random() < 0.25:
        tasks[0] = rng.choice((HANDLE, RUN))
    for number, task in enumerate(tasks):
        if task not in CALLS and rng.random() < 0.3:
            tasks[number] = block("while not witness.is_over", block("with suppress(Failure)", task))
        elif rng.random() < 0.2:
            tasks[number] = task.replace(
                _END, "\n    with suppress(BrokerError):\n        await consumer.commit()" + _END
            )
    if rng.random() < 0.4:
        calls = [
            f"await sleep(witness.pause())\n{block('with suppress(ClientError)', each)}"
            for each in rng.choices(OTHER_CALLS, k=5)
        ]
        tasks.append("\n".join([block("while not witness.steps", "await sleep(0.002)"), *calls]))
    return tasks


def _workers(rng):
    return [rng.choice((LOOPS[0], LOOPS[2])) for _ in range(rng.choice((1, 3)))]


def _copier(rng):
    transaction = block("async with producer.transaction()", _WORK, "await producer.send_offsets(consumer)")
    body = block("try", transaction) + "\n" + block("except (Failure, CommitFailed)", "await consumer.rewind()")
    return [rng.choice(LOOPS[1:] + CALLS[1:]).replace("    " + _WORK, indent(body, "    "))]


def _transfers(rng):
    def transfer(name):
        body = _TRANSFER.format(name=name)
        if rng.random() < 0.7:
            attempt = block("async with producer.transaction()", body)
        else:
            attempt = block("try", "await producer.begin_transaction()", body, "await producer.commit_transaction()")
            attempt += "\n" + block("except BaseException", "await producer.abort_transaction()", "raise")
        return block(
            "while not witness.is_over",
            block("with suppress(ConfigurationError)", attempt, f"witness.confirmed.add(b'{name}')", "break"),
            "await sleep(witness.pause())",
        )

    return [transfer(f"{task}a") + "\n" + transfer(f"{task}b") for task in range(rng.choice((2, 3)))]


def _main(rng, tasks):
    if len(tasks) > 1 or rng.random() < 0.3:
        body = f"await together(consumer, producer, {', '.join(f'task_{n}' for n in range(len(tasks)))})"
    else:
        body = "await task_0(consumer, producer)"
        # No client can tell what `suppress` has done around single calls in a loop with a `break`.
        if "got = " not in tasks[0] and rng.random() < 0.5:
            body = block("with suppress(Failure, KeyboardInterrupt)", body)
    names = rng.sample(("consumer", "producer"), 2)
    if rng.random() < 0.5:
        return block("async def main()", block("async with " + ", ".join(f"new_{n}() as {n}" for n in names), body))
    return block(
        "async def main()",
        "stack = AsyncExitStack()",
        *(f"{name} = await stack.enter_async_context(new_{name}())" for name in names),
        block("try", body),
        block("finally", "await stack.aclose()"),
    )
