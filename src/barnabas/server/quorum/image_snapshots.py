"""Snapshots of the cluster's image: controllers and brokers write and read the same ones."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Final

from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE, MetadataImage
from barnabas.metadata.log_epochs import LogEpochs
from barnabas.metadata.records import decode_record, encode_record
from barnabas.raft.log_view import EpochOffset


class ImageSnapshots:
    """See `snapshot_keeper.SnapshotSource`."""

    def __init__(
        self,
        current: Callable[[], MetadataImage],
        prepare: Callable[[MetadataImage], Callable[[], None]],
        learn: Callable[[LogEpochs], None] = lambda epochs: None,
    ) -> None:
        """`current` returns the committed image. `prepare` gets a newer image in a thread. It returns a function that
        runs on the event loop and makes that image current. `learn` gets the epochs of the log up to each snapshot that
        is written, because the log may forget them then.
        """
        self._current: Final = current
        self._prepare: Final = prepare
        self._learn: Final = learn
        self._epochs = LogEpochs()

    def take(self, epochs: Sequence[tuple[int, int]]) -> tuple[EpochOffset, Iterable[bytes]] | None:
        """The image's end and its records. None for an empty image."""
        image = self._current()
        if image.offset < 0:
            return None
        end = EpochOffset(image.epoch, image.offset + 1)
        known = image.log_epochs.then(zip(self._epochs.epochs, self._epochs.start_offsets, strict=True), end.offset)
        self._epochs = known.then(epochs, end.offset)
        self._learn(self._epochs)
        return end, map(encode_record, replace(image, log_epochs=self._epochs).records())

    def read(self, end: EpochOffset, records: Sequence[bytes]) -> Callable[[], None]:
        """Make the image, in a thread. Raises MetadataRecordError."""
        return self._prepare(read_image(end, records))


def read_image(end: EpochOffset, records: Iterable[bytes]) -> MetadataImage:
    """The image in a snapshot."""
    delta = MetadataDelta(EMPTY_IMAGE)
    for value in records:
        delta.replay(decode_record(value))
    return delta.apply(end.offset - 1, end.epoch)
