"""Snapshots of the image remember the epochs of a log that has forgotten them."""

from __future__ import annotations

from dataclasses import replace

from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.metadata.log_epochs import LogEpochs
from barnabas.server.quorum.image_snapshots import ImageSnapshots, read_image


def test_a_later_snapshot_knows_epochs_that_only_the_one_before_it_found_in_the_log() -> None:
    images = [replace(EMPTY_IMAGE, offset=offset, epoch=7) for offset in (20, 40)]
    learned: list[LogEpochs] = []
    snapshots = ImageSnapshots(lambda: images[0], lambda _: lambda: None, learned.append)
    assert snapshots.take([(5, 0), (6, 10), (7, 15)]) is not None
    del images[0]
    taken = snapshots.take([(7, 21)])  # the log begins there by now
    assert taken is not None
    end, records = taken
    epochs = read_image(end, list(records)).log_epochs
    assert (epochs.epochs, epochs.start_offsets) == ((5, 6, 7), (0, 10, 15))
    assert learned[-1] == epochs
