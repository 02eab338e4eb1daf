"""What if the power went now? A trial answers that on a copy of a broker's disks, while the broker goes on.

A real cut costs seconds of recovery, so a run has few. Trials try many more writes, and each replica by itself.
"""

from copy import copy
from typing import NamedTuple

from barnabas.storage.disk.journal_replay import replay_journal
from barnabas.storage.disk.waiting import finish
from barnabas.storage.log.verdict import Verdict, judge
from barnabas.storage.log_dirs.log_manager import LogManager
from tests.simulation.journeys.applications import now_ms
from tests.simulation.scripted.durability.applications import check_records, key_of
from tests.simulation.world.anatomy import replicas_of
from tests.simulation.world.cluster import Violation
from tests.simulation.world.disk import Loss, SimulatedDisk


class _Owed(NamedTuple):
    topic_id: bytes
    end: int
    records: dict


class Trial:
    """Takes the copy. `check` must follow outside the broker's task."""

    def __init__(self, site, node, promised):
        self._site, self._node = site, node
        self._platters = {path: node.platters[path].copy() for path in node.settings.list("log.dirs")}
        self._configs, self._owed = {}, {}
        for replica in replicas_of(node):
            self._configs[replica.topic] = replica.log.config
            leader = site.leader(replica.topic, replica.index)
            if leader and leader.key == replica.key and node.id in leader.leader.isr.committed and not replica.error:
                owed = _Owed(replica.topic_id, leader.high_watermark, copy(promised[replica.key]))
                self._owed[replica.topic, replica.index] = owed

    def check(self, rng):
        for path, platter in self._platters.items():
            self._check_kill(path, platter.copy())
            platter.crash(rng, rng.choice(list(Loss)))
        self._check_power_cut(f"after a power cut, {self._node}")

    def _check_kill(self, path, platter):
        """A kill loses no write, so all that a replay could do is to undo a later change."""
        before = {name: bytes(inode.data) for name, inode in platter.files()}
        replay_journal(SimulatedDisk(platter, path))
        for name, inode in platter.files():
            if inode.data != before.get(name):
                raise Violation(f"after a kill of {self._node}, the replay changes {path}/{name}")

    def _check_power_cut(self, holder):
        manager = LogManager([SimulatedDisk(platter, path) for path, platter in self._platters.items()])
        manager.open(self._site.cluster.cluster_id, self._node.id)
        if any(each.had_corrupt_journal for each in manager.directories):
            raise Violation(f"{holder} takes its journal for corrupt")
        loads = finish(manager.plan_loading(self._configs.get, now_ms(), _fail))
        logs = [load.run() for load in loads if (load.topic, load.partition) in self._owed]
        for place, owed in self._owed.items():
            own = [log for log in logs if (log.topic, log.partition) == place and log.topic_id == owed.topic_id]
            if owed.end and not own:
                raise Violation(f"{holder} lacks the promised log of {place}")
            for log in own:
                if log.log_end_offset < owed.end:
                    raise Violation(f"{holder} lacks the promised offset {log.log_end_offset} of {place}")
                if judge(log.findings) is not Verdict.WHOLE:
                    raise Violation(f"{holder} finds a loss in {place}: {log.findings}")
                check_records(holder, place, _records(log) if owed.records else {}, owed.records)


def _records(log):
    batches = (batch for batch in log.read_batches(log.log_start_offset) if not batch.is_control)
    records = (record for batch in batches for record in batch.records())
    return {key_of(each.key, each.offset): (each.offset, bytes(each.value)) for each in records}


def _fail(_, error):
    raise error
