"""State stores: key-value, versioned, window and session, over a write-back cache and a backend of bytes.

Stores have no clock and never await. Only `rocks` and `folder` touch the disk, and this module imports neither.
All times are in ms.
"""

from barnabas.streams.state.backend import Backend, Checkpoint, CorruptState, MemoryBackend, StateError
from barnabas.streams.state.cache import CacheBudget
from barnabas.streams.state.key_value import KeyValueStore
from barnabas.streams.state.sessions import SessionStore
from barnabas.streams.state.store import Changes, Store, changelog_settings
from barnabas.streams.state.versioned import LATEST, Version, VersionedStore
from barnabas.streams.state.windows import WindowStore

__all__ = [
    "LATEST",
    "Backend",
    "CacheBudget",
    "Changes",
    "Checkpoint",
    "CorruptState",
    "KeyValueStore",
    "MemoryBackend",
    "SessionStore",
    "StateError",
    "Store",
    "Version",
    "VersionedStore",
    "WindowStore",
    "changelog_settings",
]
