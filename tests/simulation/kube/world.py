"""A model of Kubernetes and of a cluster, in which the operator's core takes its steps.

The model knows the truth, and judges each step by it. The core sees only what the kubelet and the brokers tell. Each
failure reaches one of the two late, and all brokers but one answer from old metadata. Unlike a real cluster, the model
refuses no harmful change of the voters, so the core must be right by itself.
"""

from dataclasses import dataclass, replace
from functools import reduce
from itertools import count

from barnabas.kube.cluster.facts import Partition, Pod, State, View
from barnabas.kube.cluster.members import BROKER, CONTROLLER
from barnabas.kube.cluster.steps import Action

BAD_IMAGE = "bad"
MIN_ISR = 2


class Violation(AssertionError):
    pass


class Failed(Exception):
    """The cluster refuses an action."""


def require(condition, what):
    if not condition:
        raise Violation(what)


@dataclass
class Process:
    uid: str
    roles: frozenset
    image: str
    reported: str = "waiting"
    alive: bool = False


class World:
    def __init__(self, random):
        self.random = random
        self.numbers = count()
        self.image = "first"
        self.members = []
        self.founder = None
        self.pods = {}
        self.disks = {}
        self.votes = {}
        """The disk that has each voter's vote."""
        self.following = {}
        """The disk with which the leader last saw each controller keep up."""
        self.registered, self.unfenced, self.cordoned = set(), set(), set()
        self.partitions = {}
        self.history = [{}]
        self.has_run = False

    def alive(self, role):
        return {node for node, pod in self.pods.items() if pod.alive and role in pod.roles}

    def voting(self):
        return {node for node in self.alive(CONTROLLER) if self.votes.get(node) == self.disks[node]}

    def has_quorum(self):
        return 2 * len(self.voting()) > len(self.votes)

    def wanted(self, role):
        return {each.id for each in self.members if role in each.wanted}

    def holds(self, node):
        return [each for each in self.partitions.values() if node in each.replicas]

    def sometimes(self, items, chance):
        return [each for each in sorted(items) if self.random.random() < chance]

    def tick(self):
        for node in self.sometimes(self.pods, 0.5):
            self._run_pod(node, self.pods[node])
        if self.has_quorum():
            for node in self.sometimes(self.unfenced | self.following.keys(), 0.2):
                if node not in self.pods or not self.pods[node].alive:
                    self.notice_death(node)
            for name in self.sometimes(self.partitions, 0.2):
                self._replicate(self.partitions[name])
        self.history = [*self.history[-30:], dict(self.partitions)]

    def _run_pod(self, node, pod):
        if pod.reported == "stopping":
            del self.pods[node]
        elif pod.image == BAD_IMAGE or pod.reported == "failed":
            pass
        elif not pod.roles:
            if node not in self.disks:
                self.votes[node] = self.disks[node] = next(self.numbers)
            pod.reported = "succeeded"
        elif not pod.alive:
            self.notice_death(node)
            self.disks.setdefault(node, next(self.numbers))
            pod.alive, pod.reported, self.has_run = True, "running", True
        elif self.has_quorum():
            pod.reported = "ready"
            if CONTROLLER in pod.roles:
                self.following[node] = self.disks[node]
            if BROKER in pod.roles:
                self.registered.add(node)
                self.unfenced.add(node)

    def notice_death(self, node):
        self.unfenced.discard(node)
        self.following.pop(node, None)
        for each in self.holds(node):
            self.partitions[each.name] = replace(each, isr=each.isr - {node} or each.isr)

    def _replicate(self, each):
        up = self.alive(BROKER) & self.unfenced
        if each.isr & up:
            each = replace(each, isr=each.isr | (each.replicas & up))
        if (target := each.replicas - each.removing) <= each.isr:
            each = Partition(each.name, target, target, MIN_ISR)
        self.partitions[each.name] = each

    def create_partition(self):
        """As in Kafka, a fenced broker can get a replica."""
        takers = sorted(self.registered - self.cordoned)
        if len(takers) >= 3 and len(self.partitions) < 8:
            replicas, name = frozenset(self.random.sample(takers, 3)), f"orders-{len(self.partitions)}"
            if isr := replicas & self.unfenced & self.alive(BROKER):
                self.partitions[name] = Partition(name, replicas, isr, MIN_ISR)

    def move_to_retired_broker(self):
        """A user's move, or a new topic, can reach a broker between its drain and its end."""
        retired = {each.id for each in self.members if BROKER in each.retired} & self.registered
        each = self.partitions.get("orders-0")
        if each and retired - each.replicas and not each.removing:
            self._reassign(each, min(each.replicas), min(retired - each.replicas))

    def observe(self):
        roles = {each.id: frozenset() if each.id == self.founder else each.roles for each in self.members}
        pods = {
            node: Pod(pod.uid, pod.reported, pod.roles, (pod.image, pod.roles) != (self.image, roles[node]))
            for node, pod in self.pods.items()
        }
        state = State(self.members, pods, self.founder)
        if not self.has_quorum() or not state.serving(BROKER) & self.alive(BROKER):
            return state
        answers = [self.partitions, *(self.random.choice(self.history) for _ in range(len(state.serving(BROKER)) - 1))]
        self.random.shuffle(answers)
        partitions = [
            replace(
                reduce(Partition.merged, dict.fromkeys(answer[name] for answer in answers if name in answer)),
                adding=each.adding,
                removing=each.removing,
            )
            for name, each in (self.partitions.items() if state.needs_partitions else ())
        ]
        caught_up = {node for node, disk in self.following.items() if self.votes.get(node) == disk}
        nodes = self.votes, caught_up, self.following.keys() - caught_up, self.registered, self.unfenced
        return replace(state, view=View(min(self.voting()), *map(frozenset, nodes), partitions))

    def take(self, step):
        """Yields between two writes, where the operator may die."""
        node = step.node
        member = next(each for each in self.members if each.id == node)
        match step.action:
            case Action.FORMAT:
                require(not self.has_run, "a second quorum begins")
                self.pods[node] = Process(str(next(self.numbers)), frozenset(), self.image)
            case Action.FOUND:
                require(self.votes, "the cluster has no first voter")
                self.founder = None
            case Action.START:
                self.pods[node] = Process(str(next(self.numbers)), member.roles, self.image)
            case Action.CLEAR | Action.RESTART | Action.STOP:
                self._judge_stop(node, step.action)
                self.pods[node].reported, self.pods[node].alive = "stopping", False
            case Action.ADD_VOTER:
                self.votes.pop(node, None)
                yield
                self.votes[node] = self.following[node]
                require(self.has_quorum(), "a change of the voters costs the majority")
            case Action.REMOVE_VOTER:
                del self.votes[node]
                require(self.has_quorum(), "a change of the voters costs the majority")
            case Action.FORGET_BROKER:
                require(node not in self.alive(BROKER), "a running broker is unregistered")
                self.registered.discard(node)
                self.notice_death(node)
            case Action.REMOVE:
                require(not self.holds(node), "a disk with replicas is given up")
                require(node not in {*self.votes, *self.registered, *self.pods}, "a node is dropped too early")
                self.disks.pop(node, None)
                yield
                self.members = [each for each in self.members if each.id != node]
            case _:
                yield from self._move(step.action, node)
        yield
        if step.then:
            self.members = [step.then if each.id == node else each for each in self.members]

    def _move(self, action, node):
        if action is Action.OPEN:
            self.cordoned.discard(node)
        elif action is Action.FILL:
            for name in self.sometimes(self.partitions, 0.4):
                if node not in (each := self.partitions[name]).replicas:
                    self._reassign(each, min(each.replicas), node)
        elif action in (Action.DRAIN, Action.RELEASE):
            self.cordoned |= {node} & self.unfenced
            for each in self.holds(node) if action is Action.DRAIN else ():
                yield
                takers = (self.unfenced & self.wanted(BROKER)) - self.cordoned - (each.replicas - each.removing)
                if node not in each.removing:
                    if not takers:
                        raise Failed
                    self._reassign(each, node, min(takers))

    def _reassign(self, each, old, new):
        self.partitions[each.name] = replace(
            each, replicas=each.replicas | {new}, adding=each.adding | {new}, removing=(each.removing | {old}) - {new}
        )

    def _judge_stop(self, node, action):
        if not self.pods[node].alive:
            return
        if action is Action.STOP:
            require(not self.holds(node), "a broker with replicas stops for good")
        elif self.pods[node].reported == "ready":
            require(all(pod.image != BAD_IMAGE for pod in map(self.pods.get, self._staying())), "a bad image spreads")
        for each in self.holds(node):
            if node in each.isr & self.unfenced:
                require(len(each.isr & self.alive(BROKER) - {node}) >= MIN_ISR, "a partition falls below its minimum")
        has_none_to_spare = len(self.votes) <= 2 and self.votes.keys() == self.wanted(CONTROLLER)
        if node in self.voting() and node in self.following and not has_none_to_spare:
            require(2 * (len(self.voting()) - 1) > len(self.votes), "a restart costs the majority")

    def _staying(self):
        return [each.id for each in self.members if each.roles and each.id in self.pods]
