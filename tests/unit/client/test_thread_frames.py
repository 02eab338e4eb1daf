import gc
import sys
import threading

import pytest

from barnabas.client.callers import caller


@pytest.mark.parametrize("collects", [True, False])
def test_no_garbage_is_collected_while_the_frames_of_threads_are_listed(monkeypatch, collects):
    """That can deadlock Python 3.11."""
    original, during, before = sys._current_frames, [], gc.isenabled()
    monkeypatch.setattr(sys, "_current_frames", lambda: during.append(gc.isenabled()) or original())
    (gc.enable if collects else gc.disable)()
    try:
        assert caller._top_frame(threading.get_ident()) is not None
        assert (during, gc.isenabled()) == ([False], collects)
    finally:
        (gc.enable if before else gc.disable)()
