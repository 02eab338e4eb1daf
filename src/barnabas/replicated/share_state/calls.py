"""The five things that a broker asks of a share coordinator, each about one share partition.

`broker/coordinators/share_states.py` says what they do.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

import msgspec

from barnabas.metadata.log_cuts import Cut
from barnabas.protocol.errors import WireError
from barnabas.replicated.share_state.values import ShareKey, ShareState, StateSummary, StateWrite


class Initialize(msgspec.Struct, frozen=True):
    key: ShareKey
    state_epoch: int
    start_offset: int
    finished: Sequence[int] = ()


class Read(msgspec.Struct, frozen=True):
    key: ShareKey
    leader_epoch: int
    cuts: tuple[Cut, ...] = ()


class Write(msgspec.Struct, frozen=True):
    key: ShareKey
    change: StateWrite


class Summarize(msgspec.Struct, frozen=True):
    key: ShareKey
    include_finished: bool = False


class Delete(msgspec.Struct, frozen=True):
    key: ShareKey


Call: TypeAlias = Initialize | Read | Write | Summarize | Delete
Outcome: TypeAlias = ShareState | StateSummary | WireError | None
