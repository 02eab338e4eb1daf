"""The code that a simulated node runs: that of this release, or of the previous one.

All run on the same network, disks and clocks. A node keeps its directories when it is started as another release.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from importlib import import_module
from typing import Any

import msgspec

from barnabas.broker.process import run_broker
from barnabas.controller.process import run_controller
from barnabas.local.both_roles import run_both_roles
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE, MetadataImage
from barnabas.metadata.records import decode_record, encode_record
from barnabas.raft.voters import VoterSet
from barnabas.runtime.environment import Environment
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.settings.settings import Settings
from barnabas.server.startup.format import format_directory
from barnabas.storage.bucket.errors import BucketError
from tests.simulation.world.disk import Platter, SimulatedDisk
from tests.support.releases.previous_release import PREVIOUS_COMMIT, before


class Release:
    """This release, with what a `Node` needs of it."""

    failure: type[Exception] = NodeFailure

    def __str__(self) -> str:
        return "this release"

    def module(self, name: str) -> Any:
        """A module of the package, such as `storage.log.partition_log`."""
        return import_module(f"barnabas.{name}")

    def disk(self, platter: Platter, directory: str) -> SimulatedDisk:
        """What a process of this release has of a disk."""
        return SimulatedDisk(platter, directory)

    def format(self, settings: Settings, voters: VoterSet | None, **how: Any) -> None:
        """Format a node's directories."""
        format_directory(settings, initial_controllers=voters, **how)

    def runner(self, settings: Settings) -> Callable[..., Any]:
        """The main function of a node with these settings."""
        roles = settings.list("process.roles")
        if len(roles) > 1:
            return partial(run_both_roles, settings)
        return partial(run_broker if "broker" in roles else run_controller, settings)

    def image(self, image: Any) -> Any:
        """A node's `MetadataImage` as this release has it."""
        return image

    def known_of(self, image: MetadataImage) -> MetadataImage:
        """The part of an image that the nodes of this release know."""
        return image


class PreviousRelease(Release):
    """The release before. NoHistory if the repository does not have it."""

    def __init__(self, levels: Mapping[str, int]) -> None:
        """`levels`: the features that a new cluster has at lower levels, as if it had begun on an older release."""
        self._levels = levels
        self.failure = self.module("runtime.failure").NodeFailure
        self._images: dict[int, tuple[Any, Any]] = {}
        """By the ids of the images of the release before: these, and what this release has for them."""

    def __str__(self) -> str:
        return "the release before"

    def module(self, name: str) -> Any:
        return before(PREVIOUS_COMMIT, name)

    def disk(self, platter: Platter, directory: str) -> SimulatedDisk:
        return SimulatedDisk(platter, directory, self.module("storage.disk.disk"))

    def format(self, settings: Settings, voters: VoterSet | None, **how: Any) -> None:
        format_then = self.module("server.startup.format").format_directory
        level = self.module("metadata.records").FeatureLevelRecord
        records = [level(name=name, feature_level=each) for name, each in self._levels.items()] if voters else []
        format_then(self._settings(settings), initial_controllers=self._voters(voters), records=records, **how)

    def runner(self, settings: Settings) -> Callable[..., Any]:
        role = "broker" if "broker" in settings.list("process.roles") else "controller"
        run_then = getattr(self.module(f"{role}.process"), f"run_{role}")

        async def run(*, environment: Environment, **more: Any) -> None:
            await run_then(self._settings(settings), environment=self._environment(environment), **more)

        return run

    def image(self, image: Any) -> Any:
        if id(image) not in self._images:
            values = map(self.module("metadata.records").encode_record, image.records())
            self._images[id(image)] = image, _read(image, values)
        return self._images[id(image)][1]

    def known_of(self, image: MetadataImage) -> MetadataImage:
        old = self.module("metadata.records")
        values = (
            each for each in map(encode_record, image.records()) if msgspec.msgpack.decode(each)[0] in old._LAYOUTS
        )
        return _read(image, (old.encode_record(old.decode_record(value)) for value in values))

    def _environment(self, environment: Environment) -> Any:
        """The same network, disks and clocks, in the class of the release."""
        kind = self.module("runtime.environment").Environment
        parts = {name: getattr(environment, name) for name in kind.__match_args__}
        errors = self.module("storage.bucket.errors")
        parts["bucket"] = lambda location: _EarlierBucket(environment.bucket(location), errors)
        return kind(**parts)

    def _settings(self, settings: Settings) -> Any:
        """Those settings that the release knows."""
        module = self.module("runtime.settings.settings")
        names = module.node_definitions()
        known = (given for given in settings.given.values() if given.name in names)
        return module.Settings(module.Given(given.name, given.text, given.place) for given in known)

    def _voters(self, voters: VoterSet | None) -> Any:
        """The same voters, in the classes of the release."""
        if voters is None:
            return None
        module = self.module("raft.voters")
        return module.VoterSet(
            tuple(
                module.Voter(
                    module.ReplicaKey(voter.id, voter.key.directory_id),
                    tuple(module.VoterEndpoint(each.name, each.host, each.port) for each in voter.endpoints),
                )
                for voter in voters.voters
            )
        )


class _EarlierBucket:
    """A bucket that raises the errors of an earlier release."""

    def __init__(self, bucket: Any, errors: Any) -> None:
        self.url, self._bucket, self._errors = bucket.url, bucket, errors

    def __getattr__(self, name: str) -> Any:
        return partial(self._call, getattr(self._bucket, name))

    async def _call(self, method: Any, *arguments: Any, **more: Any) -> Any:
        try:
            return await method(*arguments, **more)
        except BucketError as error:
            error.__class__ = getattr(self._errors, type(error).__name__)
            raise


def _read(image: Any, values: Iterable[bytes]) -> MetadataImage:
    """The image that these records make, at the place of the given one."""
    delta = MetadataDelta(EMPTY_IMAGE)
    for value in values:
        delta.replay(decode_record(value))
    return delta.apply(image.offset, image.epoch)
