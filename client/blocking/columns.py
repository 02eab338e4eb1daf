"""The blocking receipt for records that were sent as columns."""

from __future__ import annotations

from typing import Any, Final

from barnabas.client.blocking.client_thread import ClientThread
from barnabas.client.errors import ClientClosed, ClientError
from barnabas.client.producer.column_receipts import ColumnsMetadata
from barnabas.client.producer.column_receipts import ColumnsReceipt as AsyncReceipt


class ColumnsReceipt:
    """Waits for the results of records that were sent as columns. Some of them may be written while others fail."""

    __slots__ = ("_receipt", "_thread")

    def __init__(self, thread: ClientThread[Any], receipt: AsyncReceipt) -> None:
        self._thread: Final = thread
        self._receipt: Final = receipt

    @property
    def ended(self) -> bool:
        """Whether every record has been acknowledged or has failed."""
        return self._receipt.ended

    def wait(self) -> ColumnsMetadata:
        """Wait until every record has its result. Raises the ClientError of the first one that has failed."""
        return self._when_ended().result()

    def result(self) -> ColumnsMetadata:
        """The same as `wait`."""
        return self.wait()

    def errors(self) -> dict[int, ClientError]:
        """Wait until every record has its result. Returns the error of each that has failed, by its index."""
        return self._when_ended().errors()

    def _when_ended(self) -> AsyncReceipt:
        if not self._receipt.ended:
            try:
                self._thread.call(lambda _: self._receipt._wait())
            except ClientClosed:  # a producer may deliver the records and end before this call does
                if not self._receipt.ended:
                    raise
        return self._receipt
