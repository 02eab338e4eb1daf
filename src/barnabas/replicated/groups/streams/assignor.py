"""The sticky assignor of streams groups: spreads tasks evenly, and leaves them where their state is.

These rules hold:

- Each task is active on exactly one member. The members' numbers of active tasks differ by one at most.
- No process has two copies of a task. So a stateful task has the standbys that were asked for only if there are enough
  processes.
- A member keeps its active tasks as far as the balance allows. A task that must move goes to a member that has its
  state, if one has room: first a standby, then the member with the most state on its disk.
- With rack tags, each standby goes to a process that differs from the task's other copies in the most tags. This counts
  for more than balance and stickiness.

The same input gives the same assignment.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from heapq import heapify, heappop, heappush, heapreplace
from typing import Final, TypeAlias

import msgspec

from barnabas.replicated.groups.streams.tasks import NO_TASKS, Task, Tasks

_Zone: TypeAlias = tuple[str | None, ...]
"""A process's values of the rack tags."""
_SPREADS_KEPT: Final = 1_000


class Candidate(msgspec.Struct, frozen=True, kw_only=True):
    """A member as the assignor sees it: the tasks that it has, its last target, and the state on its disk."""

    process_id: str
    tags: Mapping[str, str] = msgspec.field(default_factory=dict)
    assigned: Tasks = NO_TASKS
    target: Tasks = NO_TASKS
    offsets: Mapping[Task, int] = msgspec.field(default_factory=dict)


def assign(
    members: Mapping[str, Candidate],
    task_counts: Mapping[str, int],
    stateful: Collection[str],
    standby_replicas: int,
    rack_tags: Sequence[str] = (),
) -> dict[str, Tasks]:
    """The target of each member. `task_counts` and `stateful` are by subtopology."""
    if not members:
        return {}
    tasks = [(name, partition) for name in sorted(task_counts) for partition in range(task_counts[name])]
    placement = _Placement(members, rack_tags)
    placement.place_active(tasks)
    placement.place_standbys([task for task in tasks if task[0] in stateful], standby_replicas)
    return {thread.id: Tasks(frozenset(thread.active), frozenset(thread.standby)) for thread in placement.threads}


class _Process:
    def __init__(self, zone: _Zone) -> None:
        self.zone = zone
        self.threads: list[_Thread] = []
        self.count = 0


class _Thread:
    def __init__(self, member_id: str, member: Candidate, process: _Process) -> None:
        self.id = member_id
        self.member = member
        self.process = process
        self.active: list[Task] = []
        self.standby: list[Task] = []

    @property
    def count(self) -> int:
        return len(self.active) + len(self.standby)


class _Pool:
    """Processes by load. While a pool is in use, its processes get tasks only through it."""

    def __init__(self, processes: Sequence[_Process]) -> None:
        self._processes = processes
        self._threads = [sorted((t.count, index) for index, t in enumerate(each.threads)) for each in processes]
        self._heap = [self._entry(number) for number in range(len(processes))]
        heapify(self._heap)

    def _entry(self, number: int) -> tuple[int, float, int]:
        process = self._processes[number]
        return self._threads[number][0][0], process.count / len(process.threads), number

    def _pop(self, taken: Collection[_Process]) -> tuple[int, float, int]:
        skipped = []
        while self._processes[(entry := heappop(self._heap))[2]] in taken:
            skipped.append(entry)
        for other in skipped:
            heappush(self._heap, other)
        return entry

    def least_load(self, taken: Collection[_Process] = ()) -> tuple[int, float]:
        """The load of the thread and the process that `give` would choose."""
        if self._processes[self._heap[0][2]] not in taken:
            return self._heap[0][:2]
        entry = self._pop(taken)
        heappush(self._heap, entry)
        return entry[:2]

    def give(self, taken: Collection[_Process] = ()) -> _Thread:
        """Count one more task for the least loaded thread outside these processes, and return the thread."""
        count, _, number = self._pop(taken)
        process, index = self._processes[number], self._threads[number][0][1]
        heapreplace(self._threads[number], (count + 1, index))
        process.count += 1
        heappush(self._heap, self._entry(number))
        return process.threads[index]


class _Pools:
    """A pool for each zone, and the zones by load."""

    def __init__(self, zones: Mapping[_Zone, Sequence[_Process]]) -> None:
        self._zones = list(zones)
        self._pools = [_Pool(processes) for processes in zones.values()]
        self._heap = sorted((pool.least_load(), number) for number, pool in enumerate(self._pools))

    def give(self, taken: Collection[_Process], is_wanted: Callable[[_Zone], bool]) -> _Thread:
        """Like `_Pool.give`, among the wanted zones. There must be one."""
        if len(self._pools) == 1:
            return self._pools[0].give(taken)
        best, seen = None, []
        while best is None or (self._heap and self._heap[0] < best):
            _, number = heappop(self._heap)
            seen.append(number)
            if is_wanted(self._zones[number]):
                found = self._pools[number].least_load(taken), number
                best = found if best is None else min(best, found)
        thread = self._pools[best[1]].give(taken)
        for number in seen:
            heappush(self._heap, (self._pools[number].least_load(), number))
        return thread


class _Spread:
    """Finds the best zones for a task's next copy: they have a process without one, and differ in the most tags."""

    def __init__(self, zones: Mapping[_Zone, Sequence[_Process]]) -> None:
        self._zones = zones
        self._values = [set(of_tag) for of_tag in zip(*zones, strict=True)]
        self._known: dict[tuple[_Zone, ...], Callable[[_Zone], bool]] = {}

    def best_after(self, copies: Iterable[_Process]) -> Callable[[_Zone], bool]:
        """A function that says whether a zone is among the best."""
        used = tuple([process.zone for process in copies])
        if used not in self._known:
            if len(self._known) >= _SPREADS_KEPT:
                self._known.clear()
            self._known[used] = self._judge(used)
        return self._known[used]

    def _judge(self, used: tuple[_Zone, ...]) -> Callable[[_Zone], bool]:
        seen = [{None, *of_tag} for of_tag in zip(*used, strict=True)]
        novelties: dict[_Zone, int] = {}

        def novelty(zone: _Zone) -> int:
            if zone not in novelties:
                is_full = used.count(zone) >= len(self._zones[zone])
                novelties[zone] = -1 if is_full else sum(v not in old for v, old in zip(zone, seen, strict=True))
            return novelties[zone]

        most, possible = 0, sum(not values <= old for values, old in zip(self._values, seen, strict=True))
        for zone in self._zones:
            if (most := max(most, novelty(zone))) == possible:
                break
        return lambda zone: novelty(zone) == most


class _Placement:
    def __init__(self, members: Mapping[str, Candidate], rack_tags: Sequence[str]) -> None:
        self.threads: list[_Thread] = []
        self._processes: dict[str, _Process] = {}
        self._zones: defaultdict[_Zone, list[_Process]] = defaultdict(list)
        for member_id, member in sorted(members.items()):
            process = self._processes.get(member.process_id)
            if process is None:
                process = self._processes[member.process_id] = _Process(tuple(map(member.tags.get, rack_tags)))
                self._zones[process.zone].append(process)
            process.threads.append(_Thread(member_id, member, process))
            self.threads.append(process.threads[-1])
        self._copies: dict[Task, list[_Process]] = {}
        self._running = self._by_task(thread.member.assigned.active for thread in self.threads)
        self._with_state = self._by_task(
            {*member.assigned.standby, *member.target.standby, *member.offsets}
            for member in (thread.member for thread in self.threads)
        )
        for task, threads in self._with_state.items():
            if len(threads) > 1:
                threads.sort(key=lambda thread: _staleness(thread.member, task))

    def _by_task(self, tasks_of_threads: Iterable[Iterable[Task]]) -> dict[Task, list[_Thread]]:
        found: dict[Task, list[_Thread]] = {}
        for thread, tasks in zip(self.threads, tasks_of_threads, strict=True):
            for task in tasks:
                found.setdefault(task, []).append(thread)
        return found

    def place_active(self, tasks: list[Task]) -> None:
        share, larger_shares = divmod(len(tasks), len(self.threads))
        promised = self._by_task(thread.member.target.active for thread in self.threads)
        # By partition first, so that a member that must give tasks away keeps some of each subtopology.
        left = sorted(tasks, key=lambda task: task[1])
        for claims in (self._running, promised, self._with_state):
            for task in left:
                limit = share + (larger_shares > 0)
                thread = next((thread for thread in claims.get(task, ()) if thread.count < limit), None)
                if thread is not None:
                    larger_shares -= thread.count == share
                    thread.process.count += 1
                    self._activate(task, thread)
            left = [task for task in left if task not in self._copies]
        pool = _Pool(list(self._processes.values()))
        for task in sorted(left):
            self._activate(task, pool.give())

    def _activate(self, task: Task, thread: _Thread) -> None:
        thread.active.append(task)
        self._copies[task] = [thread.process]

    def place_standbys(self, tasks: list[Task], wanted: int) -> None:
        replicas = min(wanted, len(self._processes) - 1)
        if not replicas:
            return
        limit = -(-(len(self._copies) + replicas * len(tasks)) // len(self.threads))
        spread = _Spread(self._zones)
        for task in tasks:
            copies = self._copies[task]
            for thread in (*self._running.get(task, ()), *self._with_state.get(task, ())):
                has_room = len(copies) <= replicas and thread.process not in copies and thread.count < limit
                if has_room and spread.best_after(copies)(thread.process.zone):
                    thread.process.count += 1
                    self._stand_by(task, thread)
        pools = _Pools(self._zones)
        for task in tasks:
            copies = self._copies[task]
            while len(copies) <= replicas:
                self._stand_by(task, pools.give(copies, spread.best_after(copies)))

    def _stand_by(self, task: Task, thread: _Thread) -> None:
        thread.standby.append(task)
        self._copies[task].append(thread.process)


def _staleness(member: Candidate, task: Task) -> tuple[bool, int]:
    return task not in member.assigned.standby, -member.offsets.get(task, 0)
