"""Work for the features of the brokers."""

import threading
from concurrent.futures import ThreadPoolExecutor

from barnabas.client import NewTopic
from barnabas.client.blocking import Admin, Consumer, Producer, ShareConsumer
from tests.support.releases.platform.work import Work
from tests.support.waiting import SECONDS, eventually


class Load(Work):
    """One producer writes up to 500 records a second, through every restart."""

    def create(self):
        self.create_topic("load")
        self.acknowledged, stopping = 0, threading.Event()
        self.running = self.site.stack.enter_context(ThreadPoolExecutor(1)).submit(self._produce, stopping)
        self.site.stack.callback(stopping.set)

    def _produce(self, stopping):
        with self.site.client(Producer, delivery_timeout=SECONDS) as producer:
            while not stopping.wait(0.1):
                numbers = range(self.acknowledged, self.acknowledged + 50)
                for receipt in [producer.send_soon("load", b"%d" % number) for number in numbers]:
                    receipt.wait()
                self.acknowledged = numbers.stop

    def feed(self, numbers):
        before = self.acknowledged
        eventually(lambda: self.running.done() or self.acknowledged > before, "the load goes on")
        assert not self.running.done(), self.running.exception()

    def results(self, numbers):
        acknowledged, found = self.acknowledged, self.site.numbers("load")
        yield found, list(range(max(acknowledged, len(found))))


class Transactions(Work):
    def create(self):
        self.create_topic("payments")

    def feed(self, numbers):
        with self.site.client(Producer, transactional_id="payer") as producer:
            producer.begin_transaction()
            producer.send("payments", b"-1")
            producer.flush()
            producer.abort_transaction()
            with producer.transaction():
                for number in numbers:
                    producer.send("payments", b"%d" % number)

    def results(self, numbers):
        yield self.site.numbers("payments"), numbers


class Groups(Work):
    """Each look joins anew, so it depends on the committed offsets."""

    def create(self):
        self.create_topic("orders", 2)
        self.seen = {"classic": [], "consumer": []}

    def feed(self, numbers):
        self.send("orders", numbers)

    def results(self, numbers):
        for protocol, seen in self.seen.items():
            if len(seen) < len(numbers):
                options = {"group": protocol, "group_protocol": protocol, "auto_offset_reset": "earliest"}
                with self.site.client(Consumer, topics="orders", **options) as consumer:
                    while len(seen) < len(numbers) and (records := consumer.read(max_wait=30)):
                        seen.extend(int(record.value) for record in records)
                    consumer.commit()
            yield sorted(seen), numbers


class Compaction(Work):
    def create(self):
        eager = {"min.cleanable.dirty.ratio": "0", "max.compaction.lag.ms": "1"}
        self.create_topic("latest", config={"cleanup.policy": "compact", **eager})

    def feed(self, numbers):
        self.send("latest", numbers)

    def results(self, numbers):
        kept = self.site.numbers("latest")
        yield kept[-3:], numbers[-3:]
        yield kept[:-9], []  # three keys, and the last six records, which may be in the active segment


class Queue(Work):
    """Odd jobs are rejected."""

    def create(self):
        self.create_topic("jobs")
        self.create_topic("dlq.jobs", config={"errors.deadletterqueue.group.enable": "true"})
        settings = {
            "share.auto.offset.reset": "earliest",
            "errors.deadletterqueue.topic.name": "dlq.jobs",
            "errors.deadletterqueue.copy.record.enable": "true",
        }
        self.site.admin.alter_configs("group", {"queue": settings})
        self.seen = []

    def feed(self, numbers):
        self.send("jobs", numbers)

    def results(self, numbers):
        if len(self.seen) < len(numbers):
            with self.site.client(ShareConsumer, group="queue", topics="jobs") as queue:
                while len(self.seen) < len(numbers) and (jobs := queue.read(max_wait=30)):
                    for job in jobs:
                        self.seen.append(int(job.value))
                        (queue.reject if int(job.value) % 2 else queue.acknowledge)(job)
        yield sorted(self.seen), numbers
        yield sorted(self.site.numbers("dlq.jobs")), numbers[1::2]


class Tiering(Work):
    def create(self):
        self.create_topic("archive", config={"remote.storage.enable": "true", "local.retention.bytes": "0"})

    def feed(self, numbers):
        self.send("archive", numbers)

    def results(self, numbers):
        on_disks = self.site.layout.directory.glob("broker-*/data/archive-0/*.log")
        yield {int(segment.stem) for segment in on_disks}, {len(numbers)}
        yield self.site.numbers("archive"), numbers


class Mirror(Work):
    def create(self):
        with Admin(self.site.far) as admin:
            admin.create_topics([NewTopic("far", 1, 1)])
        self.site.run("mirror", "create", "link", "--source-bootstrap", self.site.far, "--topics=far", "--groups=far")

    def feed(self, numbers):
        with Producer(self.site.far) as producer:
            for number in numbers:
                producer.send("far", b"%d" % number)
        with Admin(self.site.far) as admin:
            admin.alter_group_offsets("far", {("far", 0): numbers[-1]})

    def results(self, numbers):
        yield [each.offset for each in self.site.admin.group_offsets("far").values()], numbers[-1:]
        yield self.site.numbers("far"), numbers


class Permissions(Work):
    def add(self, name):
        self.site.admin.set_password(name, f"password of {name}", mechanism="SCRAM-SHA-512")
        self.site.run("acl", "allow", name, "read", "--topic", "orders")
        self.site.run("quota", "set", "--user", name, "consumer_byte_rate=1000000")

    def results(self, numbers):
        yield list(self.site.admin.describe_quotas().values()), [{"consumer_byte_rate": 1e6}] * len(self.added)
        for name in self.added:
            with self.site.client(Admin, sasl_username=name, sasl_password=f"password of {name}") as admin:
                yield [topic.name for topic in admin.list_topics()], ["orders"]
