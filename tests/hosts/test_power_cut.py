"""All nodes lose their power at once, on a real file system. With default settings they lose nothing else."""

import fcntl
import os
import shutil
import struct
import subprocess
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from confluent_kafka import Producer

from barnabas.client.blocking import Admin
from barnabas.local.layout import Layout
from barnabas.storage.disk.repair_state import REPAIR_STATE, RepairState
from barnabas.testing.ports import claimed
from tests.support.cli.command_harness import run_here
from tests.support.releases.two_releases import Node
from tests.support.waiting import SECONDS
from tests.support.workloads.producer import History, check, create_topic, wait_for_isr

CAN_MOUNT = os.geteuid() == 0 and Path("/dev/loop-control").exists() and shutil.which("mkfs.ext4")

pytestmark = [
    pytest.mark.skipif(not CAN_MOUNT, reason="needs root, a loop device and mkfs.ext4"),
    pytest.mark.one_in(1),
]

EXT4_IOC_SHUTDOWN = 0x8004587D
EXT4_GOING_FLAGS_NOLOGFLUSH = 2
TOPIC, PARTITIONS, GROUP = "orders", 4, "billing"
ROUNDS = 150
PROMPT_SECONDS = 30
"""Enough for the old sessions of the brokers to end, and much less than `barnabas.unclean.recovery.timeout.ms`."""


class Disk:
    """ext4 on a loop device. It writes nothing back by its own timer while the test runs."""

    def __init__(self, directory):
        self.image, self.place = directory / "ext4.img", directory / "mounted"
        self.place.mkdir()
        subprocess.run(["mkfs.ext4", "-q", self.image, "4G"], check=True, stdout=subprocess.DEVNULL)

    def mount(self):
        subprocess.run(["mount", "-o", "loop,commit=600", self.image, self.place], check=True)

    def unmount(self):
        """This also frees the loop device."""
        if self.place.is_mount():
            subprocess.run(["umount", self.place], check=True)

    def shut_down(self):
        """All that was not synced is gone."""
        descriptor = os.open(self.place, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(descriptor)


class Room:
    """Nodes with both roles, whose log directories are on one disk."""

    def __init__(self, layout, disk, settings):
        self.bootstrap, self.disk = layout.bootstrap, disk
        self.nodes = [Node(spec, Path()) for spec in layout.of("broker")]
        controllers = {node.id: spec.listener for node, spec in zip(self.nodes, layout.of("controller"), strict=True)}
        replicas = len(self.nodes)
        for node in self.nodes:
            properties = {
                "process.roles": "broker,controller",
                "node.id": node.id,
                "listeners": f"PLAINTEXT://{node.spec.listener},CONTROLLER://{controllers[node.id]}",
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": ",".join(f"{id}@{address}" for id, address in controllers.items()),
                "http.listener": node.spec.http,
                "log.dirs": disk.place / node.spec.name,
                "offsets.topic.replication.factor": replicas,
                **settings,
            }
            node.spec.directory.mkdir()
            node.spec.config_file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
            node.arguments[0] = "server"
            done = run_here("format", "--config", str(node.spec.config_file), "--cluster-id", "room")
            assert done.returncode == 0, done.stderr

    def start(self):
        for node in self.nodes:
            node.start("this", wait=False)
        for node in self.nodes:
            node.wait_ready()

    def kill(self):
        for node in self.nodes:
            node.kill()

    def cut_power(self, *, reboots):
        """Without a reboot, it is like a cloud disk that was detached."""
        for node in self.nodes:
            node.pause()
        self.disk.shut_down()
        self.kill()
        self.disk.unmount()
        self.disk.mount()
        for path in self.disk.place.glob(f"*/{REPAIR_STATE}") if reboots else ():
            state = RepairState(path.read_bytes())
            state.boot_id = "an earlier boot"
            path.write_bytes(state.to_file())

    def barnabas(self, *arguments):
        done = run_here(*arguments, "--bootstrap", self.bootstrap)
        return done.returncode, done.stdout + done.stderr


@contextmanager
def running_room(directory, nodes, settings):
    with ExitStack() as ending:
        disk = Disk(directory)
        ending.callback(disk.image.unlink)
        disk.mount()
        ending.callback(disk.unmount)
        room = Room(Layout(directory, nodes, nodes, ending.enter_context(claimed(nodes, nodes))), disk, settings)
        ending.callback(room.kill)
        room.start()
        create_topic(room.bootstrap, TOPIC, partitions=PARTITIONS, replication=nodes)
        wait_for_isr(room.bootstrap, TOPIC, nodes)
        yield room


class Shop:
    """An idempotent producer that outlives the power cuts, and a group's offsets."""

    def __init__(self, room):
        self.room, self.history, self.sent, self.committed = room, History(), 0, {}
        settings = {"enable.idempotence": True, "linger.ms": 0, "reconnect.backoff.max.ms": 200}
        self.producer = Producer({"bootstrap.servers": room.bootstrap, **settings})

    def send(self):
        for partition in range(PARTITIONS):
            self.sent += 1
            self.producer.produce(TOPIC, str(self.sent), partition=partition, on_delivery=self.history.on_delivery)

    def work(self):
        """Some records are still under way when it returns."""
        with Admin(self.room.bootstrap) as admin:
            for _ in range(ROUNDS):
                self.send()
                assert self.producer.flush(SECONDS) == 0
                offsets = {(TOPIC, partition): max(acked) + 1 for partition, acked in self.history.acked.items()}
                assert not any(admin.alter_group_offsets(GROUP, offsets).values())
                self.committed = offsets
        self.send()

    def stored_offsets(self):
        with Admin(self.room.bootstrap) as admin:
            return {key: each.offset for key, each in admin.group_offsets(GROUP).items()}


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_power_cut_takes_nothing_and_needs_nobody(nodes, tmp_path):
    with running_room(tmp_path, nodes, {}) as room:
        shop = Shop(room)
        for reboots in (True, False, True):
            shop.work()
            room.cut_power(reboots=reboots)
            room.start()
            ready = time.monotonic()
            assert shop.stored_offsets() == shop.committed
            assert shop.producer.flush(SECONDS) == 0
            wait_for_isr(room.bootstrap, TOPIC, nodes)
            assert time.monotonic() - ready < PROMPT_SECONDS
            check(room.bootstrap, TOPIC, shop.history, PARTITIONS)
            assert room.barnabas("topic", "losses", "--json") == (0, "[]\n")


@pytest.mark.parametrize("nodes", [1, 3])
def test_with_write_caching_it_takes_records(nodes, tmp_path):
    """So the cut is real."""
    with running_room(tmp_path, nodes, {"barnabas.log.write.caching": "true"}) as room:
        shop = Shop(room)
        shop.work()
        sizes = segment_sizes(room)
        room.cut_power(reboots=True)
        assert segment_sizes(room) < sizes


def segment_sizes(room):
    return sum(path.stat().st_size for path in room.disk.place.glob(f"*/{TOPIC}-*/*.log"))
