"""What the bytecode of this Python says about the end of a loop."""

import queue
import sys
import threading
from contextlib import nullcontext, suppress
from itertools import islice
from textwrap import indent

import pytest

from barnabas.client.callers.caller import this_thread
from barnabas.client.callers.frames import End, Watched, end_of_function

BODIES = {
    "break": End.WELL,
    "return": End.WELL,
    "with nullcontext(): break": End.WELL,
    "try: 1 / 0\nexcept ArithmeticError: break": End.WELL,
    "return got": End.PASSED_ON,
    "1 / 0": End.FAILED,
    "with nullcontext(): 1 / 0": End.FAILED,
    "for _ in (1 / 0 for _ in 'a'): pass": End.FAILED,
    "async for _ in failing(): pass": End.FAILED,
}
LOOPS = {
    f"{kind} got in source():\n{indent(body, ' ')}": end
    for kind in ("for", "async for")
    for body, end in BODIES.items()
} | {
    "for _ in islice(source(), 2): pass": End.WELL,
    "for _ in zip('ab', enumerate(source())): pass": End.WELL,
    "for _ in map(lambda _: 1 / 0, source()): pass": End.NOT_YET,
}


class Source(Watched):
    def __init__(self, loops):
        super().__init__()
        self.loops = loops

    def __iter__(self):
        return self

    def __next__(self):
        self.loops.append(self._loop_in(sys._getframe(1)))
        return self.loops

    def __aiter__(self):
        return self

    async def __anext__(self):
        self.loops.append(self._loop_in(sys._getframe(1)))


async def failing():
    yield 1 / 0


def trace(*_):
    return trace


@pytest.mark.parametrize("tracer", [None, trace])
@pytest.mark.parametrize("text", LOOPS)
def test_a_failure_differs_from_every_other_end(text, tracer):
    loops, before = [], sys.gettrace()
    names = {"source": lambda: Source(loops), "nullcontext": nullcontext, "islice": islice, "failing": failing}
    exec(f"async def main():\n{indent(text, ' ')}", names)
    for _ in range(10):  # Python specializes code that runs often
        call = names["main"]()
        frame = call.cr_frame
        sys.settrace(tracer or before)
        try:
            with suppress(StopIteration, ZeroDivisionError):
                call.send(None)
        finally:
            sys.settrace(before)
        assert loops[-1].end is LOOPS[text]
        assert (end_of_function(frame) is End.FAILED) == (LOOPS[text] in (End.FAILED, End.NOT_YET))


def test_a_thread_still_runs_if_its_generator_yields_while_its_stack_is_read(monkeypatch):
    found, is_done = queue.Queue(), threading.Event()

    def job():
        found.put((this_thread(), [{threading.get_ident(): (sys._getframe() for _ in "ab").send(None)}]))
        is_done.wait()

    threading.Thread(target=job, daemon=True).start()
    (caller, torn), real = found.get(), sys._current_frames
    monkeypatch.setattr(sys, "_current_frames", lambda: torn.pop() if torn else real())
    assert (caller.end(), torn) == (End.NOT_YET, [])
    is_done.set()
