"""The HTTP sink: sends the records of each partition in order, alone or in batches."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any, Final, NamedTuple
from urllib.parse import quote

import msgspec
import trio

from barnabas.connect.api import ConnectError, RetriableError, TopicPartition
from barnabas.connect.api.reporting import Outcome, ReportingSink
from barnabas.connect.connectors.http.endpoint import Endpoint
from barnabas.connect.connectors.http.sink_settings import PLACEHOLDER, HttpSinkSettings
from barnabas.connect.connectors.text_values import TextValues
from barnabas.connect.data import DataError, SinkRecord
from barnabas.connect.data.text import plain_text
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)
_JSON: Final = msgspec.json.Encoder(decimal_format="number")
_LONGEST_PUT: Final = 10.0
"""Seconds. With a slow server, a whole `put` could outlast `max.poll.interval.ms`, and would begin again for ever."""


class _Item(NamedTuple):
    """A record, ready to send; or else the reason why it cannot be."""

    record: SinkRecord
    method: str = ""
    url: str = ""
    body: bytes = b""
    fault: Exception | None = None


class HttpSink(ReportingSink[HttpSinkSettings]):
    _endpoint: Endpoint | None = None

    async def start(self) -> None:
        self._endpoint = Endpoint(self.settings)
        self._values = TextValues(
            self.context.connector, self.settings.round_fields, is_readable=self.settings.readable_values
        )
        self._unsent: dict[TopicPartition, deque[list[_Item]]] = {}
        """The rest of a `put` that was held back. The worker offers all of its records again."""
        self._retries = 0
        self._reported = self.settings.report_topics(self.context.connector)

    async def stop(self) -> None:
        if self._endpoint is not None:
            await self._endpoint.close()

    async def close(self, partitions: Sequence[TopicPartition]) -> None:
        for partition in partitions:
            self._unsent.pop(partition, None)

    async def put(self, records: Sequence[SinkRecord]) -> None:
        partition = (records[0].original_topic, records[0].original_partition)
        if partition not in self._unsent:
            self._unsent[partition] = deque(self._batches(records))
        batches, deadline = self._unsent[partition], trio.current_time() + _LONGEST_PUT
        while batches and not self.context.stopping:
            batch = batches[0]
            is_first = batch[0].record.offset == records[0].offset
            if not is_first and trio.current_time() > deadline:
                break
            try:
                fault = batch[0].fault or await self._send(batch)
            except ConnectError as error:
                if is_first or isinstance(error, RetriableError):
                    raise
                break  # the next `put` begins here and fails, so a restart repeats none of the records before
            if fault is not None and len(batch) > 1:
                batches.popleft()
                batches.extendleft([batch[len(batch) // 2 :], batch[: len(batch) // 2]])  # to find the bad record
            elif fault is None or self._gives_up(batch[0], fault, is_first=is_first):
                batches.popleft()
            else:
                break
        if batches:
            self.context.rewind({partition: batches[0][0].record.offset})
        del self._unsent[partition]

    def _gives_up(self, item: _Item, fault: Exception, *, is_first: bool) -> bool:
        """Before a record fails the task, the task goes back to it. A restart then repeats none of those before."""
        record, fails = item.record, self.settings.behavior_on_error == "fail"
        if fails and not (self.context.tolerant or is_first):
            return False
        self._tell([item], fault)
        if fails:
            self.context.report(record, fault)
            return True
        self.context.drop(record)
        if self.settings.behavior_on_error == "log":
            self._log("a record is skipped", record, reason=str(fault))
        return True

    async def _send(self, batch: list[_Item]) -> Exception | None:
        """Returns why the server will not take the records."""
        assert self._endpoint is not None
        settings, first = self.settings, batch[0]
        try:
            await self._endpoint.send(first.method, first.url, b"" if first.method == "DELETE" else self._body(batch))
        except DataError as error:
            self._retries = 0
            return error
        except RetriableError as error:
            self._retries += 1
            if settings.max_retries is not None and self._retries > settings.max_retries:
                raise ConnectError(f"{error} (max.retries is {settings.max_retries})") from None
            if error.after is None and settings.retry_backoff_ms is not None:
                error.after = settings.retry_backoff_ms / 1000
            raise
        self._retries = 0
        self._tell(batch, None)
        return None

    def _tell(self, batch: list[_Item], fault: Exception | None) -> None:
        """The URL is left out, because its path may be a secret."""
        assert self._endpoint is not None
        if ("error" if fault else "result") not in self._reported:
            return
        response = None if batch[0].fault else self._endpoint.response
        headers = {"status_code": b"%d" % response.status} if response else {}
        if response and not response.is_whole:
            headers["response_truncated"] = b"true"
        if fault:
            headers |= {"response_content": response.body, "payload": self._body(batch)} if response else {}
            self.outcomes.append(Outcome("error", batch[0].record, str(fault), headers))
        elif response:
            text = response.body.decode(errors="backslashreplace")
            self.outcomes.extend(Outcome("result", item.record, text, headers) for item in batch)

    def _body(self, batch: list[_Item]) -> bytes:
        settings, values = self.settings, [item.body for item in batch]
        if settings.request_body_format == "json" and settings.batch_json_as_array:
            return b"[%b]" % b",".join(values)
        return (
            settings.batch_prefix.encode()
            + settings.batch_separator.encode().join(values)
            + settings.batch_suffix.encode()
        )

    def _batches(self, records: Sequence[SinkRecord]) -> Iterator[list[_Item]]:
        """Neighbours share a request if they have the same URL."""
        items = filter(None, map(self._item, records))
        for (method, _), neighbours in groupby(items, lambda item: (item.method, item.url)):
            run, size = list(neighbours), self.settings.batch_max_size if method not in ("", "DELETE") else 1
            yield from (run[start : start + size] for start in range(0, len(run), size))

    def _item(self, record: SinkRecord) -> _Item | None:
        settings = self.settings
        try:
            if record.value is not None:
                return _Item(record, settings.request_method, self._url(record), self._encoded(record))
            if settings.behavior_on_null_values == "delete":
                return _Item(record, "DELETE", self._url(record))
        except (ValueError, TypeError, RecursionError) as error:
            return _Item(record, fault=error)
        if settings.behavior_on_null_values == "log":
            self._log("a tombstone is skipped", record)
        return (
            _Item(record, fault=DataError("the value is null")) if settings.behavior_on_null_values == "fail" else None
        )

    def _encoded(self, record: SinkRecord) -> bytes:
        if self.settings.request_body_format == "json" and not isinstance(record.value, bytes):
            return _JSON.encode(self._values.value(record))
        return self._values.plain(record)

    def _url(self, record: SinkRecord) -> str:
        def part(found: re.Match[str]) -> str:
            value = _named(record, found[1])
            text = "" if value is None else value if isinstance(value, bytes) else plain_text(value, None)
            if (quoted := quote(text, safe="")) in ("", ".", ".."):
                raise DataError(f"{found[0]} of the URL is null, empty or only dots")
            return quoted

        return PLACEHOLDER.sub(part, self.settings.http_api_url)

    def _log(self, event: str, record: SinkRecord, **values: object) -> None:
        where = f"offset {record.offset} of {record.original_topic}-{record.original_partition}"
        _log.warning(event, connector=self.context.connector, record=where, **values)


def _named(record: SinkRecord, name: str) -> Any:
    if name in ("topic", "key"):
        return getattr(record, name)
    value = record.value
    for field in name.split("."):
        value = value.get(field) if isinstance(value, dict) else None
    return value
