"""The schema registry of the fixtures. It keeps its address and its ids from one test to the next."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

from barnabas.local.services.in_thread import service_in_thread
from barnabas.local.services.schema_registry import SchemaRegistry

if TYPE_CHECKING:
    import trio

    from barnabas.registry.in_memory import InMemoryRegistry


class LastingRegistry(SchemaRegistry):
    """It starts on first use, and runs until `close`."""

    def __init__(self) -> None:
        super().__init__()
        self._stack: Final = ExitStack()
        self._running: InMemoryRegistry | None = None

    @cached_property
    def url(self) -> str:
        return self._stack.enter_context(service_in_thread(self, "", {}))

    async def serve(self, bootstrap: str, client: Mapping[str, Any], *, task_status: trio.TaskStatus[str]) -> None:
        from barnabas.registry.in_memory import InMemoryRegistry  # noqa: PLC0415 - only tests with a registry load it

        self._running = InMemoryRegistry()
        await self._running.serve(task_status)

    def reset(self) -> None:
        """Forget the subjects and their settings."""
        if self._running is not None:
            self._running.forget_subjects()

    def close(self) -> None:
        self._stack.close()
