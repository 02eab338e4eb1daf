"""How the files of one partition reach the bucket exactly once.

Each partition has a checkpoint in the bucket, with the offset up to which its records are written. A commit

1. uploads its files under names that no reader looks at,
2. swaps the checkpoint for one with the new offset and the list of those files, if nobody else has changed it,
3. copies the files to their real names, and deletes the uploads.

Step 2 decides. After a crash before it, nothing is visible, and the records are read again. After a crash behind it,
the partition's next owner repeats step 3. So a file need not come out the same twice, and the clock may end it.

A new owner swaps the checkpoint too. A zombie therefore fails at step 2, and all it can still do is to repeat a copy.

The name of an upload begins with the number of the checkpoint that it hopes for. Once that checkpoint's files are
copied, no upload with that number or a lower one can be needed again.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from barnabas.connect.api import ConnectError, FatalError, TopicPartition
from barnabas.connect.connectors.s3.layout import escaped
from barnabas.runtime.logging import get_logger
from barnabas.storage.bucket.bucket import Bucket, all_objects
from barnabas.storage.bucket.errors import Conflict, Missing, Unavailable

_log: Final = get_logger(__name__)
_ID_ASSUMED: Final = "the checkpoint had no topic id; if the topic was created anew since, choose another topics.dir"


class Checkpoint(msgspec.Struct, frozen=True):
    number: int = 0
    writer: str = ""
    offset: int | None = None
    """The next record to write. With None, the consumer group's offset counts."""
    files: tuple[str, ...] = ()
    """The real names of the last commit's files."""
    topic_id: str = ""


class _InMemory:
    """Bytes as the source of an upload in parts."""

    def __init__(self, content: bytes) -> None:
        self._content: Final = memoryview(content)

    def read(self, position: int, size: int) -> memoryview:
        return self._content[position : position + size]


class Checkpoints:
    """One owner's view of one partition. After a BucketError, the same call may be made again."""

    def __init__(self, bucket: Bucket, connector: str, partition: TopicPartition, part_size: int) -> None:
        self.current = Checkpoint()
        self.topic_id = ""
        """For the next commit."""
        self._bucket: Final = bucket
        self._partition: Final = partition
        self._part_size: Final = part_size
        self._folder: Final = f"_connector={escaped(connector)}/{escaped(partition[0])}/{partition[1]}"
        self._name: Final = f"{self._folder}/checkpoint.json"
        self._writer: Final = os.urandom(8).hex()
        self._version: str | None = None
        self._is_uploaded = False

    def take_over(self) -> None:
        """Finish the last owner's commit, and shut that owner out."""
        while True:
            self.current, self._version = self._read()
            self._publish()
            last = self.current
            if self.topic_id and last.offset and not last.topic_id:
                _log.warning(_ID_ASSUMED, checkpoint=self._name, goes_on_at=last.offset)
            if self._swap(Checkpoint(last.number + 1, self._writer, last.offset, (), last.topic_id or self.topic_id)):
                return

    def commit(self, offset: int | None, files: Mapping[str, Callable[[], bytes]]) -> None:
        """Make these files visible, with all records before `offset`."""
        if (offset, tuple(files)) != (self.current.offset, self.current.files):
            wanted = Checkpoint(self.current.number + 1, self._writer, offset, tuple(files), self.topic_id)
            if not self._is_uploaded:
                for index, content in enumerate(files.values()):
                    self._upload(self._upload_name(wanted, index), content())
                self._is_uploaded = True
            if not self._swap(wanted):
                raise ConnectError(f"another task has taken over {self._partition[0]}-{self._partition[1]}")
            self._is_uploaded = False
        self._publish()

    def _read(self) -> tuple[Checkpoint, str | None]:
        try:
            stored = self._bucket.get(self._name)
            return msgspec.json.decode(stored.data, type=Checkpoint), stored.version
        except Missing:
            return Checkpoint(), None
        except ValueError as error:
            raise FatalError(f"{self._bucket.url}/{self._name} is corrupt: {error}") from None

    def _swap(self, wanted: Checkpoint) -> bool:
        try:
            version: str | None = self._bucket.swap(self._name, msgspec.json.encode(wanted), self._version)
        except Conflict:
            found, version = self._read()
            if found != wanted:  # or else an earlier try has worked, and only its response was lost
                return False
        self.current, self._version = wanted, version
        return True

    def _upload(self, name: str, content: bytes) -> None:
        if len(content) <= self._part_size:
            self._bucket.put(name, content)
        else:
            self._bucket.put_file(name, _InMemory(content), len(content))

    def _upload_name(self, checkpoint: Checkpoint, index: int) -> str:
        return f"{self._folder}/uploads/{checkpoint.number:012d}-{checkpoint.writer}-{index}"

    def _publish(self) -> None:
        """An upload that is gone has been copied, because deleting begins only after the last copy."""
        folder = f"{self._folder}/uploads"
        still_hopeful = f"{folder}/{self.current.number + 1:012d}"
        decided = [each.name for each in all_objects(self._bucket, folder) if each.name < still_hopeful]
        for index, name in enumerate(self.current.files):
            upload = self._upload_name(self.current, index)
            try:
                self._bucket.copy(upload, name)
            except Missing:
                if upload in decided:  # another task is publishing too, or the store is confused
                    raise Unavailable(self._bucket.url, upload, "it is listed, but cannot be read") from None
        self._bucket.delete(decided)
