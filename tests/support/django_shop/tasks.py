"""Sound and bad tasks."""

import asyncio
import multiprocessing
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from django.dispatch import receiver
from django.tasks import task
from django.tasks.signals import task_finished, task_started
from django.utils import timezone, translation

from barnabas.client import Retry
from barnabas.django import GiveUp, TimeLimitExceeded, task_options
from tests.support.django_shop.models import Note
from tests.support.waiting import eventually


def note(text):
    Note.objects.create(text=text, time=time.time(), pid=os.getpid())


@receiver([task_started, task_finished])
def note_signal(sender, task_result, **_):
    note(f"{task_result.id} {sender.__name__} {task_result.status}")


@task
def echo(text, **more):
    note(ascii(text))
    return [text, more]


@task(queue_name="mails")
async def count_notes(text):
    return await Note.objects.filter(text=text).acount()


@task
def pass_on(text):
    return echo.enqueue(text).id


@task
def wait_for(path):
    note(f"waiting for {path}")
    eventually(Path(path).exists)
    note(f"found {path}")


@task(takes_context=True)
def succeed_at(context, attempt):
    if context.attempt < attempt:
        raise ConnectionError(f"attempt {context.attempt}")
    return context.task_result.id


@task
def refuse():
    raise PermissionError("never")


@task
def return_a_set():
    note("a set")
    return {1}


@task
def leave():
    sys.exit(3)


@task
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@task(queue_name="mails")
def outlast_crashes(path):
    """It runs whenever `crash` does."""
    note("outlasting")
    eventually(Path(path).exists)


@task
def crash_beside_another():
    """Twice it takes the other task along. The third time, each runs alone."""
    note("crashing")
    count = Note.objects.filter(text="crashing").count()
    eventually(lambda: count > 2 or Note.objects.filter(text="outlasting").count() >= count, pause=0.05)
    os.kill(os.getpid(), signal.SIGKILL)


@task_options(retry=Retry(attempts=2, backoff=0.01))
@task
def fail_twice():
    raise ConnectionError("<b>down</b>")


@task
def give_up():
    raise GiveUp("no such customer")


@task
@task_options(time_limit=0.1)
def spin():
    try:
        while True:
            time.sleep(0.01)
    except TimeLimitExceeded:
        note("told")
        raise


@task
@task_options(time_limit=0.1)
async def sleep_async():
    await asyncio.Event().wait()


@task
@task_options(time_limit=0.1)
def hang():
    while True:
        with suppress(TimeLimitExceeded):
            time.sleep(3600)


@task
def speak(language=None, zone=None):
    if language:
        translation.activate(language)
        timezone.activate(zone)
    return [translation.get_language(), timezone.get_current_timezone_name()]


@task
def use_a_pool():
    with multiprocessing.get_context("fork").Pool(1) as pool:
        pool.apply(abs, [-1])
        pool.apply_async(time.sleep, [3600])
        return pool._pool[0].pid > 0


@task
def process_id():
    subprocess.run(["cat"], check=True)  # it must find the end of its input
    return os.getpid()


def _renamed():
    """Its task has another name, so no worker could find it."""


renamed = task(_renamed)

if "NEW_RELEASE" in os.environ:

    @task
    def new():
        return "new"
