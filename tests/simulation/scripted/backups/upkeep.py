"""A backup outlasts a bucket that is full, that fails now and then, or that spoils a chunk."""

from __future__ import annotations

import trio

from barnabas.backup.format import CHUNKS
from barnabas.backup.saving.verify import verify_backup
from barnabas.operations.errors import OperationError
from barnabas.operations.tier.access import BucketFailed
from barnabas.storage.bucket.errors import Full, Unavailable
from tests.simulation.scripted.backups.sites import contents, expect, story, story_with_denials
from tests.simulation.world.bucket import URL
from tests.simulation.world.cluster import Violation

_LARGE = 100_000
"""More bytes than the backup's reserve has."""
_KEEP_MS = 1000


def _fill_up(bucket):
    """From now on it has no more room than its objects take. As on a disk, a new version needs room beside the old."""

    def used():
        return sum(map(len, bucket.objects.contents.values()))

    def check(_host, method, name, *arguments):
        if method in ("put", "swap") and used() + len(arguments[0]) > capacity:
            raise Full(URL, name, "no space is left")

    capacity, bucket.before_write = used(), check


async def _expire():
    await trio.sleep(2 * _KEEP_MS / 1000)


@story
async def full_target(it):
    """Only an expired point has a large topic, and not one byte is free."""
    await it.create("orders", "large")
    await it.write("large", size=_LARGE)
    await it.back_up()
    await it.delete("large")
    await it.back_up()
    await it.write("orders", size=_LARGE // 2)
    await _expire()
    _fill_up(it.bucket)

    try:
        await it.back_up(keep_ms=_KEEP_MS)
    except BucketFailed as error:
        raise Violation(f"a full target is not freed: {error}") from error
    await it.restore(it.spare)
    await expect(it.spare, await contents(it.home, "orders"), "the freed target lacks records")


@story_with_denials
async def target_too_small(it):
    """All points have expired, the newest is incomplete, and the next cannot fit."""
    await it.create("orders", "bills")
    saved = await contents(it.home, "orders", "bills")
    complete = (await it.back_up()).point.number
    await it.back_up(unreadable="bills")
    await it.write("orders", size=3 * _LARGE)
    await _expire()
    _fill_up(it.bucket)

    try:
        await it.back_up(keep_ms=_KEEP_MS)
    except BucketFailed:
        if complete not in (await verify_backup(it.store)).sound_points:
            raise Violation("the newest complete point is gone") from None
    else:
        raise Violation("a run has succeeded without room")
    await it.restore(it.spare, point=complete)
    await expect(it.spare, saved, "the newest complete point lacks records")


@story
async def passing_errors(it):
    """Each write to the catalog in turn gets a 503, before or after it is carried out.

    A store's own client repeats all other requests, below the simulated bucket.
    """
    await it.create("orders")
    swaps = failing = 0

    def fail_once(_host, method, name, *_):
        nonlocal swaps
        swaps += method == "swap"
        if method == "swap" and swaps == failing:
            raise Unavailable(URL, name, "503 Slow Down")

    for hook in it.rng.sample(["before_write", "after_write"], 2):
        swaps = failing = 0
        it.bucket.unwatch()
        setattr(it.bucket, hook, fail_once)
        while swaps >= failing:
            swaps, failing = 0, failing + 1
            await it.write("orders")
            before = await it.store.catalog()
            try:
                added = (await it.back_up()).point
            except OperationError as error:
                raise Violation(f"one 503 has ended a run: {error}") from error
            catalog, _ = await it.store.catalog()
            if catalog.lock or catalog.points != (*(before[0].points if before else ()), added):
                raise Violation(f"one 503 has left a wrong catalog: {catalog}")
    await it.restore(it.spare)
    await expect(it.spare, await contents(it.home, "orders"), "the backup lacks records")


@story
async def corrupt_chunk(it):
    """One bit of a chunk flips, and the cluster still has its records."""
    await it.create("orders")
    await it.back_up()
    await it.write("orders")
    saved, number = await contents(it.home, "orders"), (await it.back_up()).point.number
    objects = it.bucket.objects.contents
    name = it.rng.choice(sorted(each for each in objects if each.startswith(CHUNKS)))
    data = bytearray(objects[name])
    data[it.rng.randrange(len(data))] ^= 1 << it.rng.randrange(8)
    objects[name] = bytes(data)

    await it.write("orders")
    await it.back_up(verify_within_runs=1)
    if problems := (await verify_backup(it.store)).problems:
        raise Violation(f"a corrupt chunk is not saved again: {problems}")
    await it.restore(it.spare, point=number)
    await expect(it.spare, saved, "the repaired point lacks records")
