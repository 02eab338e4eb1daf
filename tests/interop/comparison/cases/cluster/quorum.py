"""Changes of the voters that are refused: AddRaftVoter, RemoveRaftVoter, and UnregisterController."""

from __future__ import annotations

from collections.abc import Sequence

from barnabas.protocol.messages.add_raft_voter import AddRaftVoterRequest
from barnabas.protocol.messages.remove_raft_voter import RemoveRaftVoterRequest
from barnabas.protocol.messages.unregister_controller import UnregisterControllerRequest
from barnabas.protocol.types import ZERO_UUID
from tests.interop.comparison.case import case
from tests.interop.comparison.talk import Talk

DIRECTORY = bytes(range(1, 17))


def addition(
    voter: int, directory: bytes = DIRECTORY, listeners: Sequence[str] = ("CONTROLLER",)
) -> AddRaftVoterRequest:
    """A new voter, at an address where nobody listens."""
    return AddRaftVoterRequest(
        cluster_id=None,
        timeout_ms=1000,
        voter_id=voter,
        voter_directory_id=directory,
        listeners=[AddRaftVoterRequest.Listener(name=name, host="127.0.0.1", port=1) for name in listeners],
    )


@case(0, 1)
def voters_that_cannot_be_added(talk: Talk, version: int) -> None:
    for request in (addition(101), addition(4, ZERO_UUID), addition(-1), addition(4, listeners=()), addition(4)):
        talk.ask(request, version)
    other = addition(4)
    other.cluster_id = "another-cluster"
    talk.ask(other, version)


@case(0)
def voters_that_cannot_be_removed(talk: Talk, version: int) -> None:
    for voter, directory in ((4, DIRECTORY), (101, DIRECTORY), (101, ZERO_UUID), (-1, DIRECTORY)):
        talk.ask(RemoveRaftVoterRequest(cluster_id=None, voter_id=voter, voter_directory_id=directory), version)
    talk.ask(RemoveRaftVoterRequest(cluster_id="another-cluster", voter_id=4, voter_directory_id=DIRECTORY), version)


@case(0)
def controllers_that_cannot_be_unregistered(talk: Talk, version: int) -> None:
    for controller in (99, -1, 0x7FFFFFFF):
        talk.ask(UnregisterControllerRequest(controller_id=controller), version)
