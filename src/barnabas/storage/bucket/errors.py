"""The ways in which a request to a bucket fails. Each error names its object, and never holds a secret."""

from __future__ import annotations


class BucketError(Exception):
    """A request to a bucket failed."""

    def __init__(self, url: str, name: str, reason: str) -> None:
        super().__init__(url, name, reason)
        self.url = url
        """The bucket, with its prefix."""
        self.name = name
        """The object or folder, below the prefix."""
        self.reason = reason

    def __str__(self) -> str:
        return f"{self.url}/{self.name}: {self.reason}" if self.name else f"{self.url}: {self.reason}"


class Missing(BucketError):
    """The bucket is there, and has no such object."""

    def __init__(self, url: str, name: str, reason: str = "the object does not exist") -> None:
        super().__init__(url, name, reason)


class Conflict(BucketError):
    """The object was not as a conditional write required. This write changed nothing, and never will."""

    def __init__(self, url: str, name: str, reason: str = "another writer got there first") -> None:
        super().__init__(url, name, reason)


class Refused(BucketError):
    """The store refuses the keys, has no such bucket, or cannot do what Barnabas needs. An operator must act."""


class Unavailable(BucketError):
    """The store failed or did not respond. It may have carried out a write, and it may still do so later."""


class Full(Unavailable):
    """The store's disk or quota has no room for a write."""
