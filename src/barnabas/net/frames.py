"""Splits a stream of bytes into frames: a four-byte length, then that many bytes.

Small frames are read together: `receive_nowait` receives into a scratch buffer and calls `feed`, which copies the
frames out. An incomplete frame gets one buffer of its exact size. While `target` is not None, the shell receives
straight into it and calls `filled`. So only the start of a large frame is copied: the part that was in the scratch
buffer.

A peer that announces a large frame and never sends it must cost nothing. Above `_LAZY_ABOVE` bytes, the buffer is
therefore an anonymous mapping, whose pages are allocated only when they are written.
"""

from __future__ import annotations

import errno
import mmap
import threading
from collections import deque
from struct import Struct
from typing import Final

from barnabas.compiled import compiled
from barnabas.net.transport import Transport
from barnabas.protocol.errors import RemoteProtocolError

_LENGTH: Final = Struct(">i")
_LAZY_ABOVE: Final = 1_250_000
_SCRATCH_BYTES: Final = 128 * 1024
"""Enough for the five batches of 16 KiB that a producer has under way."""
_LARGE_BYTES: Final = 64 * 1024
_AFTER_LARGE_BYTES: Final = 4096


class _Scratch(threading.local):
    """A buffer for all readers of a thread. Its bytes are taken out before anything else can run."""

    def __init__(self) -> None:
        self.view = memoryview(bytearray(_SCRATCH_BYTES))


_scratch = _Scratch()


class FrameTooLarge(RemoteProtocolError):
    """A frame's length, `size` in bytes, is negative or larger than allowed."""

    def __init__(self, size: int, text: str) -> None:
        super().__init__(text)
        self.size: Final = size


class NoMemoryForFrame(OSError):
    """There is no memory for a frame of `size` bytes. The peer did nothing wrong."""

    def __init__(self, size: int) -> None:
        super().__init__(errno.ENOMEM, f"there is no memory for a frame of {size} bytes")
        self.size: Final = size


@compiled
class FrameReader:
    """Bytes in, frames out. A frame is a writable memoryview of a buffer of its own, without the length."""

    __slots__ = ("_head", "_last_begun", "_received", "drained", "frames", "max_bytes", "spare", "target")

    def __init__(self, max_bytes: int) -> None:
        self.frames: deque[memoryview] = deque()
        """Whole frames, oldest first; the caller takes them from the left."""
        self.target: memoryview | None = None
        """The place for the next bytes: the missing part of a frame whose length is known."""
        self.drained = False
        """Whether the last call read all available bytes. If so, the next call needs no system call."""
        self._received: memoryview | None = None
        self._head = b""
        self._last_begun = 0  # the size of the last frame, if it was not whole in the scratch buffer
        self.max_bytes = max_bytes
        """The longest frame that is accepted."""
        self.spare: memoryview | None = None
        """Memory for the next large frame that fits. The pages of a new buffer cost more than filling them does."""

    @compiled
    def feed(self, data: memoryview) -> None:
        """Add bytes that were received elsewhere. Only while `target` is None. FrameTooLarge for a bad length."""
        if self._head:
            data = memoryview(self._head + data)
            self._head = b""
        position, end = 0, len(data)
        while end - position >= 4:
            (size,) = _LENGTH.unpack_from(data, position)
            position += 4
            if not 0 <= size <= self.max_bytes:
                raise self._too_large(size)
            if size <= end - position:
                self.frames.append(memoryview(bytearray(data[position : position + size])))
                position += size
            else:
                self._begin(size, data[position:])
                return
        if position < end:
            self._head = bytes(data[position:])

    @compiled
    def filled(self, count: int) -> None:
        """`count` bytes were received into `target`."""
        assert self.target is not None
        assert self._received is not None
        if count == len(self.target):
            self.frames.append(self._received)
            self.target = self._received = None
        else:
            self.target = self.target[count:]

    @compiled
    def receive_nowait(self, transport: Transport) -> int:
        """Read what the transport has now, with one call. Returns the number of bytes, or 0 at the end of the stream.

        BlockingIOError if nothing is there, OSError if the connection is lost, FrameTooLarge for a bad length, and
        NoMemoryForFrame.
        """
        target = self.target
        if target is not None:
            count = transport.recv_into_nowait(target)
            self.filled(count)
            return count
        if self.drained:
            self.drained = False
            raise BlockingIOError
        view = _scratch.view
        if self._last_begun > _LARGE_BYTES:  # the next frame is probably large too, and should not be copied
            view, self._last_begun = view[:_AFTER_LARGE_BYTES], 0
        count = transport.recv_into_nowait(view)
        self.feed(view[:count])
        self.drained = 0 < count < len(view) and self.target is None
        return count

    @property
    def partial(self) -> bool:
        """Whether there is an incomplete frame. If the stream ends now, it was cut off."""
        return self.target is not None or bool(self._head)

    @property
    def begun_bytes(self) -> int:
        """The size of the frame that `target` belongs to; 0 if there is none."""
        return 0 if self._received is None else len(self._received)

    def _too_large(self, size: int) -> FrameTooLarge:
        if size < 0:
            return FrameTooLarge(size, f"a frame of negative length {size}")
        return FrameTooLarge(size, f"a frame of {size} bytes, more than the {self.max_bytes} allowed")

    def _begin(self, size: int, beginning: memoryview) -> None:
        if self.spare is not None and _LARGE_BYTES < size <= len(self.spare):
            frame, self.spare = self.spare[:size], None
        else:
            try:
                frame = memoryview(bytearray(size) if size <= _LAZY_ABOVE else mmap.mmap(-1, size))
            except (MemoryError, OSError):
                raise NoMemoryForFrame(size) from None
        frame[: len(beginning)] = beginning
        self._received, self._last_begun = frame, size
        self.target = frame[len(beginning) :]
