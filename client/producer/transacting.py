"""The producer's methods for transactions, and the rules for tasks that share them.

- One call at a time begins, commits or aborts. Another is refused before it awaits anything.
- Once a commit or an abort has begun, the transaction takes no more records or offsets.
- A record joins the transaction that was open when it was sent, or none.
- A caller whose begin was refused does not abort the other's transaction when it cleans up.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import TYPE_CHECKING, NoReturn

import trio

from barnabas.client.arguments.checked import checked_arguments
from barnabas.client.callers.caller import Caller, this_caller
from barnabas.client.callers.frames import End
from barnabas.client.errors import ClientClosed, ClientError, ConfigurationError
from barnabas.client.positions import OffsetAndMetadata, as_commits
from barnabas.client.producer.accumulator import Batcher
from barnabas.client.producer.offset_source import OffsetSource, to_commit
from barnabas.client.producer.producer_batch import InPieces
from barnabas.client.producer.sender import Sender
from barnabas.protocol.types import TopicPartition

if TYPE_CHECKING:
    from barnabas.client.groups.member import Generation
    from barnabas.client.producer.transactions import Transactions


@checked_arguments
class Transacting:
    """A part of `Producer`."""

    _batcher: Batcher
    _sender: Sender
    _transactions: Transactions | None
    _flushes = 0
    _begun: int
    """The number of transactions so far."""
    _doing: str | None = None
    _beginner: Caller | None = None
    _refused: tuple[Caller, ...] = ()
    """The callers whose last begin was refused."""
    _blocks = 0
    """The `transaction()` blocks that have not ended, even if another task has ended their transaction."""
    _sending_offsets: tuple[trio.Event, ...] = ()

    async def flush(self) -> None:
        """Wait until every record that was sent is acknowledged or has failed."""
        self._flushes += 1
        self._batcher.flushing = True
        self._sender.wake()
        try:
            batches = list(self._sender.ended)
            for batch in batches:
                while batch in self._sender.ended:  # a reference to its own event would look like a receipt
                    await self._sender.room.wait()
                if isinstance(batch.outcome, InPieces):
                    batches.extend(batch.outcome.pieces)  # unplaced records have moved there
        finally:
            self._flushes -= 1
            self._batcher.flushing = self._flushes > 0

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[None]:
        """Send the records of the block in one transaction. At its end `read_committed` consumers see all of them. If
        the block or one of its records fails, they see none.

        Raises TransactionAborted if a record could not be written; ProducerFenced; ClientError.
        """
        await self.begin_transaction()
        with self._transaction_block():
            try:
                yield
            except BaseException:
                with suppress(ConfigurationError):  # a commit has begun, and the block's own error matters more
                    await self.abort_transaction()
                raise
            await self.commit_transaction()

    @contextmanager
    def _transaction_block(self) -> Iterator[None]:
        self._blocks += 1
        try:
            yield
        finally:
            self._blocks -= 1

    @contextmanager
    def _alone(self, doing: str) -> Iterator[None]:
        self._check_idle()
        self._doing = doing
        try:
            yield
        finally:
            self._doing = None

    def _check_idle(self) -> None:
        if self._doing is not None:
            raise ConfigurationError(f"another task or thread is {self._doing} this producer's transaction")

    def _check_may_send(self, begun: int) -> None:
        """`begun` is from the start of the call."""
        if self._doing is not None or begun != self._begun:
            self._check_idle()
            raise ConfigurationError("the record's transaction has ended while the record waited")
        assert self._transactions is not None
        self._transactions.check_open()

    async def _offsets_sent(self) -> None:
        for sent in self._sending_offsets:
            await sent.wait()

    async def begin_transaction(self) -> None:
        """Begin a transaction. `transaction()` begins and ends it for you. ConfigurationError if one is open."""
        transactions, caller = self._transactional(), this_caller()
        self._refused = tuple(it for it in self._refused if it.key is not caller.key and it.end() is End.NOT_YET)
        is_other = self._beginner is None or caller.key is not self._beginner.key
        if self._doing or transactions.is_open or (self._blocks and is_other):
            if is_other:
                self._refused += (caller,)
            raise ConfigurationError("a transaction is open already; a producer has one at a time")
        with self._alone("beginning"):
            self._beginner = caller
            await self._offsets_sent()
            await transactions.begin()
            self._begun += 1

    async def commit_transaction(self) -> None:
        """Wait until all records are acknowledged, and commit the transaction.

        If the call raises TimedOut or is cancelled, the transaction may or may not be committed. Call it again until it
        returns. The producer can do nothing else until then. If it is cancelled before all records are acknowledged,
        the transaction is aborted.
        """
        with self._alone("committing"):
            await self._commit(self._transactional())

    async def _commit(self, transactions: Transactions) -> None:
        if not transactions.is_committing:
            await self._flush_to_commit(transactions)
        try:
            await transactions.end(commit=True)
        except trio.Cancelled:
            # The coordinator may have received the request. Ask again, because the next transaction needs the epoch
            # after it.
            await transactions.end_in_time(commit=True)
            if transactions.is_open:
                await self._abort(transactions)
            raise
        except ClientError as error:
            if transactions.is_open:
                await self._aborted(transactions, error)
            raise

    async def _flush_to_commit(self, transactions: Transactions) -> None:
        transactions.check_open()
        try:
            await self._offsets_sent()
            await self.flush()
        except BaseException:
            await self._abort(transactions)
            raise
        if (failure := self._batcher.why_not_commit) is not None:
            await self._aborted(transactions, failure)

    async def _aborted(self, transactions: Transactions, failure: ClientError) -> NoReturn:
        from barnabas.client.producer.transactions import TransactionAborted  # noqa: PLC0415 - saves 20 ms at start

        await self._abort(transactions)
        raise TransactionAborted(f"the transaction was aborted: {failure}") from failure

    async def abort_transaction(self) -> None:
        """Abort the transaction, within a bounded time. Fails only if a commit was begun and had no response."""
        transactions = self._transactional()
        was_refused = any(each.key is this_caller().key for each in self._refused)
        if self._doing == "aborting" or (
            was_refused and self._beginner is not None and self._beginner.end() is End.NOT_YET
        ):
            return
        with self._alone("aborting"):
            if transactions.is_committing:
                transactions.check_open()
            await self._abort(transactions)

    async def _abort(self, transactions: Transactions) -> None:
        """Fail the batches that are still pending, and abort."""
        self._sender.fail_all("the transaction was aborted")
        if self._sending_offsets:  # a failure brings a new epoch, which keeps them out of the next transaction
            self._spoil_transaction(ClientClosed("the transaction was aborted while its offsets were on their way"))
        await transactions.end_in_time(commit=False)

    async def send_offsets(
        self, consumer: OffsetSource, offsets: Mapping[TopicPartition, int | OffsetAndMetadata] | None = None
    ) -> None:
        """Commit the consumer's offsets in the open transaction, by default those of all records that it has read.

        The first call ends the consumer's automatic commits. It raises ConfigurationError if one has passed a record.

        Raises CommitFailed if the consumer has left its group, or lost a partition that it read in this transaction.
        Let this error leave the `transaction()` block to abort it, and call `consumer.rewind()` to go back to the
        committed offsets.
        """
        try:
            if (ending := consumer._leave_commits_to_transactions()) is not None:
                await ending
            chosen = to_commit(consumer, offsets)
        except ClientError as error:
            self._spoil_transaction(error)
            raise
        await self.send_offsets_of(*consumer.group_metadata, chosen)
        consumer.settle()

    async def send_offsets_of(
        self, group: str, member: Generation, offsets: Mapping[TopicPartition, int | OffsetAndMetadata]
    ) -> None:
        """Like `send_offsets`, for a consumer that runs elsewhere and gave you its `group_metadata`."""

        chosen = as_commits(offsets)
        self._check_idle()
        sent = trio.Event()
        self._sending_offsets += (sent,)
        try:
            await self._transactional().commit_offsets(group, chosen, member)
        finally:
            self._sending_offsets = tuple(each for each in self._sending_offsets if each is not sent)
            sent.set()

    def _spoil_transaction(self, error: ClientError) -> None:
        """The open transaction can only be aborted now, even if the user catches the error."""
        self._batcher.failure = self._batcher.failure or error

    def _transactional(self) -> Transactions:
        if self._transactions is None:
            raise ConfigurationError("this producer has no transactions: give it a transactional_id")
        return self._transactions
