"""What changes the voters of a simulated quorum: they are added and removed at any moment, and members come back at
another address or with an empty disk.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from barnabas.protocol.errors import ErrorCode
from barnabas.raft.events import RequestReceived
from barnabas.raft.messages import AddVoterRequest, RemoveVoterRequest, Response, VoterRequest
from barnabas.raft.voters import Voter, VoterSet
from tests.support.raft.disk import Disk

if TYPE_CHECKING:
    from tests.support.raft.simulation import Member, Simulation


class Membership:
    """`results` counts the answers, by request and error."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self.results: Counter[str] = Counter()

    def change(self) -> None:
        """Asks the leader for a change, sensible or not."""
        simulation, leader = self._simulation, self._simulation.leader()
        if leader is None or leader.node is None:
            return
        member = simulation.rng.choice([each for each in simulation.members.values() if each.is_controller])
        known = leader.node.voters.latest.get(member.node_id)
        if known is None:
            self.ask(leader, AddVoterRequest(cluster_id="simulated", voter=Voter(member.key, (member.endpoint,))))
        else:
            self.ask(leader, RemoveVoterRequest(cluster_id="simulated", voter=known.key))

    def ask(self, leader: Member, request: VoterRequest) -> None:
        """Sends a request, whose answer is counted."""

        def answered(response: Response) -> None:
            self.results[f"{type(request).__name__} {response.error.name}"] += 1

        self._simulation.step(leader, RequestReceived(answered, request))

    def move(self) -> None:
        """A voter is started again at another address, if the others know where everybody is."""
        simulation = self._simulation
        if self._all_sets_name_everybody():
            member = simulation.rng.choice([each for each in simulation.members.values() if each.is_controller])
            simulation.crash(member)
            member.port += 1
            simulation.start(member)

    def lose_disk(self) -> None:
        """A controller comes back with an empty disk, and so as another replica. A majority of each set is spared."""
        simulation = self._simulation
        member = simulation.rng.choice([each for each in simulation.members.values() if each.is_controller])
        for voters in self._sets():
            lost = sum(not self._is_there(voter) for voter in voters.voters) + (member.key in voters)
            if member.key in voters and len(voters) - lost < voters.majority():
                return
        self.replace_disk(member)

    def replace_disk(self, member: Member) -> None:
        """The member is started again with an empty disk."""
        simulation = self._simulation
        simulation.note_lost_disk()
        simulation.crash(member)
        member.disk, member.directory = Disk(), member.directory + 100
        simulation.start(member)

    def is_complete(self) -> bool:
        """Whether all know all of the first voters as they are."""
        known = [member.node.voters.latest for member in self._simulation.members.values() if member.node is not None]
        return self._all_sets_name_everybody() and all(
            self._simulation.members[voter.id].key in voters
            for voters in known
            for voter in self._simulation.voter_set.voters
        )

    def _sets(self) -> list[VoterSet]:
        """All voter sets that may decide: the first, and the newest on each disk."""
        sets = [self._simulation.voter_set]
        for member in self._simulation.members.values():
            sets += [batch.voters for batch in member.disk.log if batch.voters is not None][-2:]
            sets += [snapshot.voters for snapshot in member.disk.snapshots.values()]
        return sets

    def _is_there(self, voter: Voter) -> bool:
        return self._simulation.members[voter.id].key == voter.key

    def _all_sets_name_everybody(self) -> bool:
        members = self._simulation.members
        for member in members.values():
            if member.node is None:
                return False
            if any(voter.endpoints != (members[voter.id].endpoint,) for voter in member.node.voters.latest.voters):
                return False
        return True


def refused(results: Counter[str], error: ErrorCode) -> int:
    """How many requests got this answer."""
    return sum(count for answer, count in results.items() if answer.endswith(f" {error.name}"))
