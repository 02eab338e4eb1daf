"""Runs the shop in this process, and its workers in others."""

import importlib
import json
import os
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

import pytest

from tests.support.skips import DOES_NOT_APPLY
from tests.support.waiting import SECONDS, eventually

NEEDS_DJANGO_6 = pytest.mark.skipif(sys.version_info < (3, 12), reason=f"{DOES_NOT_APPLY}Django 6 needs Python 3.12")
_PACKAGE = "tests.support.django_shop"


class Shop:
    def __init__(self, database):
        self.tasks = importlib.import_module(f"{_PACKAGE}.tasks")
        self.workers = []
        self.sql = database.sql

    def start_worker(self, *arguments, **environment):
        command = [sys.executable, "-m", "django", "task_worker", *arguments]
        self.workers.append(subprocess.Popen(command, env=os.environ | environment, stdin=subprocess.DEVNULL))
        return self.workers[-1]

    def notes(self, text):
        """The time and the process of each note with this text."""
        return self.sql("SELECT time, pid FROM django_shop_note WHERE text = %s ORDER BY id", [text])

    def signals(self, result):
        query = "SELECT text FROM django_shop_note WHERE starts_with(text, %s) ORDER BY id"
        return [text.removeprefix(f"{result.id} ") for (text,) in self.sql(query, [result.id])]

    def finished(self, result):
        eventually(lambda: result.refresh() or result.is_finished, f"{result.task.name} has finished", pause=0.05)
        return result

    def stop_workers(self):
        """Returns their exit codes."""
        for worker in self.workers:
            worker.terminate()
        return [worker.wait(SECONDS) for worker in self.workers]


@contextmanager
def running_shop(bootstrap, database, *, use_tz=True, **options):
    """The tables exist, but the queues do not."""
    import django
    from django.core.management import call_command
    from django.db import connection
    from django.test import override_settings

    where = {"HOST": database.host, "PORT": database.port, "NAME": database.name}
    where |= {"USER": database.user, "PASSWORD": database.password, "OPTIONS": {"gssencmode": "disable"}}
    options = {"bootstrap": bootstrap, "delivery_timeout": SECONDS, **options}
    environment = {
        "SHOP": json.dumps({"database": where, "use_tz": use_tz, "options": options}),
        "DJANGO_SETTINGS_MODULE": f"{_PACKAGE}.settings",
        "PYTHONPATH": str(Path(__file__).parents[3]),
    }
    with patch.dict(os.environ, environment):  # it also takes back Django's TZ
        settings = importlib.reload(importlib.import_module(f"{_PACKAGE}.settings"))
        django.setup()
        connection.settings_dict.update(where)
        with override_settings(TASKS=settings.TASKS, USE_TZ=use_tz, TIME_ZONE=settings.TIME_ZONE):
            shop = Shop(database)
            try:
                call_command("migrate", run_syncdb=True, verbosity=0)
                yield shop
            finally:
                for worker in shop.workers:
                    worker.kill()
                    worker.wait()
                connection.close()
    time.tzset()
