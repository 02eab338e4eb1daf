"""The join of two tables by their keys. It keeps nothing: an update of either side reads the other's row."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from msgspec.structs import replace

from barnabas.streams.steps.batch import OUT_OF_ORDER, Batch
from barnabas.streams.steps.joins.joiner import Joiner, Side
from barnabas.streams.steps.step import Context, Step, each
from barnabas.streams.steps.tables import Entry, View, settled

_NO_ROW: Final[Entry] = (None, -1)


class TableJoin(Step):
    """Turns the updates of one side into those of the joined table. A result has the later of the two timestamps."""

    def __init__(self, context: Context, joiner: Joiner, side: Side, other: View) -> None:
        super().__init__(context)
        self._joiner: Final = joiner
        self._side: Final = side
        self._other: Final = other.open_as_updated(context)

    def process(self, batch: Batch) -> None:
        assert batch.olds is not None
        batch = batch.where([old is not OUT_OF_ORDER for old in batch.olds])
        batch, entries = self.apply(self._entry, batch, batch.keys, batch.values, batch.olds or ())
        batch, entries = batch.where(entries), list(filter(None, entries))
        partners = [partner for partner, _ in entries]
        timestamps = [max(at, changed) for at, (_, changed) in zip(batch.timestamps, entries, strict=True)]
        news = each(partial(self._joiner.join, self._side), len(batch), batch.values, partners)
        olds = each(self._old_result, len(batch), batch.keys, batch.olds or (), partners)
        batch, pairs = settled(self.context, replace(batch, timestamps=timestamps), news, olds)
        self.forward(batch.with_values([new for new, _ in pairs], [old for _, old in pairs]))

    def _entry(self, key: Any, new: Any, old: Any) -> Entry | None:
        """The partner and its timestamp. None if the joined table is not concerned."""
        entry = self._other(key)
        may_matter = new is not None or old is not None or self.context.is_edited
        if entry is None and self._joiner.keeps(self._side) and may_matter:
            return _NO_ROW
        return entry

    def _old_result(self, key: Any, old: Any, partner: Any) -> Any:
        if partner is not None and (old is not None or self._joiner.keeps(self._side.other)):
            partner, _ = self._other(key) or _NO_ROW  # a new object, because the user's function may have changed it
        return self._joiner.join(self._side, old, partner)


def joined_view(joiner: Joiner, left: View, right: View) -> View:
    """How other steps read the joined table."""

    def open_view(context: Context) -> Any:
        in_left, in_right = left.open_as_updated(context), right.open_as_updated(context)

        def look_up(key: Any) -> Entry | None:
            (value, changed), (partner, partner_changed) = in_left(key) or _NO_ROW, in_right(key) or _NO_ROW
            result = joiner.join(Side.LEFT, value, partner)
            return None if result is None else (result, max(changed, partner_changed))

        return look_up

    return View(tuple(dict.fromkeys(left.stores + right.stores)), open_view)


class LatestUpdates(Step):
    """Turns a table into the stream from which another task can build a copy of its latest rows."""

    def process(self, batch: Batch) -> None:
        assert batch.olds is not None
        latest = batch.where([old is not OUT_OF_ORDER for old in batch.olds])
        self.forward(latest.with_values(latest.values))
