"""A nursery for the tasks that a client runs behind `async with`."""

from __future__ import annotations

from collections.abc import Iterator
from types import TracebackType
from typing import Final

import trio


class Background:
    """`async with Background() as nursery`: tasks that are cancelled at the end of the block.

    The tasks run until then even if the block is cancelled, so the block can still send a last message to the brokers.
    Unlike an ordinary nursery, this raises the block's error unwrapped. It raises an exception group only if there are
    several errors. An error in a task ends the block.
    """

    def __init__(self) -> None:
        self._manager: Final = trio.open_nursery()
        self._tasks: Final = trio.CancelScope(shield=True)
        self._nursery: trio.Nursery | None = None

    async def __aenter__(self) -> trio.Nursery:
        self._nursery = await self._manager.__aenter__()
        try:
            tasks: trio.Nursery = await self._nursery.start(self._run)
        except BaseException as error:
            await self.__aexit__(type(error), error, error.__traceback__)
            raise
        return tasks

    async def _run(self, task_status: trio.TaskStatus[trio.Nursery]) -> None:
        await trio.lowlevel.checkpoint_if_cancelled()  # the shield would hide the cancellation
        with self._tasks:
            async with trio.open_nursery() as nursery:
                task_status.started(nursery)
                await trio.sleep_forever()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None
    ) -> bool | None:
        assert self._nursery is not None
        self._tasks.cancel()
        self._nursery.cancel_scope.cancel()
        # A nursery would raise a copy of the user's exception group, so it never sees one.
        own = [error] if isinstance(error, BaseExceptionGroup) and error.subgroup(trio.Cancelled) is None else []
        try:
            ended = await (
                self._manager.__aexit__(None, None, None) if own else self._manager.__aexit__(kind, error, tb)
            )
            return ended and not own
        except BaseException as raised:
            if not isinstance(raised, BaseExceptionGroup) and not own:
                raise
            group = raised if isinstance(raised, BaseExceptionGroup) else BaseExceptionGroup("", [raised])
            failures = [each for each in _leaves(group, error) if not isinstance(each, trio.Cancelled)]
            errors = [*own, *failures] or list(group.exceptions)
            if own and failures:
                raise BaseExceptionGroup("the block and the client's tasks have failed", errors) from None
            if len(errors) > 1:
                raise
        if errors[0] is error:
            return False
        context = errors[0].__context__
        try:
            raise errors[0]
        finally:
            errors[0].__context__ = context  # `raise` has put the block's cancellation there, which explains nothing


def _leaves(group: BaseExceptionGroup[BaseException], error: BaseException | None) -> Iterator[BaseException]:
    """The errors of the tasks, without the groups of their nursery, and the block's `error` as it is."""
    for each in group.exceptions:
        if isinstance(each, BaseExceptionGroup) and each is not error:
            yield from _leaves(each, error)
        else:
            yield each
