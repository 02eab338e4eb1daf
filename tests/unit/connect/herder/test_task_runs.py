"""A task that its worker believes to be current reads the config topic before it goes on."""

import pytest

from barnabas.connect.api import FatalError
from barnabas.connect.herder import decisions
from barnabas.connect.herder.assignment import Assignment
from barnabas.connect.herder.config_records import encode
from barnabas.connect.herder.config_store import ConfigStore
from barnabas.connect.herder.groups import Alone
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.runs import Parts, TaskRun
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.connect.runtime.worker import Worker
from barnabas.service.changes import Changes
from barnabas.service.topic_log import MemoryLog


class LaggingLog(MemoryLog):
    unread = ()

    async def catch_up(self):
        await self.append([encode(record) for record in self.unread])


@pytest.mark.parametrize(
    "change",
    [
        lambda state: decisions.publish_tasks("a", 0, [{}, {}], state),
        lambda state: decisions.set_target("a", "STOPPED", state),
        lambda state: decisions.delete("a", state),
    ],
    ids=["new generation", "stopped", "deleted"],
)
async def test_a_task_stays_down_after_a_change_that_its_worker_has_not_read(nursery, change):
    log, changes, job = LaggingLog(), Changes(), Job("a", 0)
    configs = ConfigStore(log, changes)
    await nursery.start(configs.follow)
    await configs.write(lambda state: decisions.create("a", {}, None, state))
    await configs.write(lambda state: decisions.publish_tasks("a", 0, [{}], state))
    group = Alone(configs, changes)
    group.assignment = Assignment(frozenset({job}), configs.state.next_offset)
    parts = Parts(Worker(WorkerSettings()), configs, group, None, changes, None)
    run = TaskRun(job, parts.runnable_tasks("a"), parts)
    await run.confirm()

    log.unread = change(configs.state)
    assert run.is_wanted
    with pytest.raises(FatalError):
        await run.confirm()


async def test_a_task_whose_connector_changed_during_a_pause_does_not_resume_with_the_old_settings(nursery):
    changes = Changes()
    configs = ConfigStore(MemoryLog(), changes)
    await nursery.start(configs.follow)
    await configs.write(lambda state: decisions.create("a", {}, None, state))
    await configs.write(lambda state: decisions.publish_tasks("a", 0, [{}], state))
    parts = Parts(Worker(WorkerSettings()), configs, Alone(configs, changes), None, changes, None)
    run = TaskRun(Job("a", 0), configs.state.connectors["a"].tasks, parts)
    for stays_paused in (False, True):
        run.aim_at("PAUSED")
        run.aim_at("STARTED")
        assert run._task._control.paused == stays_paused
        await configs.write(lambda state: decisions.put("a", {"table": "new"}, None, state))
