"""Writes the status of an application that does not run, for the console to show."""

import time

import msgspec

from barnabas.client.blocking import Producer
from barnabas.streams import App, tumbling
from barnabas.streams.status import Deployment, InstanceStatus, Restore, StepStatus, TaskStatus, instance_key
from barnabas.streams.topology.description import describe


def shop(name):
    """The description of joins with two kinds of tables, a branch and a windowed sum, on two partitions."""
    app = App(name)
    orders = app.stream("orders").filter(bool)
    sales = orders.join(app.table("users"), max).join(app.global_table("products"), max, on=str)
    sales.group_by(str).window(tumbling(60)).sum(int, name="spent").final().to("spent")
    orders.to("audit")
    topology = app.topology()
    return describe(topology, topology.partition_counts(dict.fromkeys(topology.inputs, 2)))


def busy_instance(description, **changes):
    """It runs all tasks but one, which has restored a quarter of its store."""
    part, now = f"{description.application}-spent-repartition", time.time()
    tasks = [
        *(
            TaskStatus(sub_topology="orders", partition=n, role="active", lags={"orders": 620, "users": 0})
            for n in (0, 1)
        ),
        *(TaskStatus(sub_topology="products", partition=n, role="global") for n in (0, 1)),
        TaskStatus(
            sub_topology=part,
            partition=0,
            role="active",
            lags={part: 3},
            watermark=1_700_000_000_000,
            held_by="the task of orders-1",
        ),
        TaskStatus(
            sub_topology=part, partition=1, role="active", is_restoring=True, restores=[Restore("spent", 0, 1000, 4000)]
        ),
    ]
    steps = {step.name: StepStatus(received=90_000, rate=1500.0) for step in description.steps}
    steps["spent"] = StepStatus(received=45_000, rate=750.0, late=12)
    facts = {"name": "web-1", "host": "web", "state": "restoring", "tasks": tasks, "steps": steps, "commits": 598}
    return InstanceStatus(started_at=now, reported_at=now, interval=600, **facts | changes)


def publish(kafka, description, *instances):
    topic = f"{description.application}-status"
    kafka.create_topic(topic)
    with Producer(kafka.bootstrap, **({} if kafka.access is None else kafka.access.barnabas)) as producer:
        deployment = Deployment(description=description, guarantee="exactly_once")
        producer.send(topic, msgspec.json.encode(deployment), key=b"topology")
        for instance in instances:
            producer.send(topic, msgspec.json.encode(instance), key=instance_key(instance.name))
