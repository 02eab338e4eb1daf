"""Why an operation refuses to act. Errors of the cluster and of the network are the client's own (`ClientError`).

A text may advise a whole `barnabas` command, but never a flag to add, because the caller may have no flags. Where one
of the caller's own options would help, the error has a class of its own, so that the caller can name that option.
"""

from __future__ import annotations


class OperationError(Exception):
    """An operation cannot do what was asked. The text says why, and what to do."""

    def __reduce__(self) -> tuple[object, ...]:
        """Process pools pickle errors. The default calls `__init__` with the text, which the subclasses do not take."""
        return _restored, (type(self), self.args), self.__dict__


def _restored(kind: type[OperationError], arguments: tuple[object, ...]) -> OperationError:
    return kind.__new__(kind, *arguments)


class InvalidInput(OperationError):
    """A text, file or directory that the caller gave is not what the operation needs."""


class MovesInProgress(OperationError):
    """`count` partitions are moving already, so no more moves were started."""

    def __init__(self, count: int) -> None:
        super().__init__(f"partitions are moving already ({count})")
        self.count = count


class TooFewBrokers(OperationError):
    """A partition should have more `replicas` than there are `brokers` to place them on."""

    def __init__(self, replicas: int, brokers: int) -> None:
        super().__init__(f"{replicas} replicas need as many brokers, and the plan may use only {brokers}")
        self.replicas, self.brokers = replicas, brokers


class NoWayBack(OperationError):
    """`count` dead letters do not say which topic they came from, so none was replayed."""

    def __init__(self, count: int) -> None:
        super().__init__(f"some dead letters do not say where they came from ({count})")
        self.count = count


class NothingCommitted(OperationError):
    """No topics were named, and the group has no offsets that say which topics it reads."""

    def __init__(self) -> None:
        super().__init__("the group has committed nothing yet")
