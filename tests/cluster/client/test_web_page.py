"""docs/applications/web.md: its files are a project that works as it stands."""

import json
import os
import re
import subprocess
import sys
import urllib.request
from dataclasses import replace

import pytest
from docgen import DOCS

from tests.support.connect.samples import plugin
from tests.support.connect.transform_cases import OUTBOX_EVENT, change

pytestmark = [pytest.mark.cluster, pytest.mark.costly]

PAGE = (DOCS / "applications" / "web.md").read_text(encoding="utf-8")
FILES = dict(re.findall(r"```python\n# (\S+)\n(.*?)```", PAGE, re.DOTALL))
FILES |= dict(re.findall(r"`([^`\s]+)`:\n\n```\w+\n(.*?)```", PAGE, re.DOTALL))
SETTINGS = """
import os
KAFKA = os.environ["KAFKA_BOOTSTRAP"]
INSTALLED_APPS = ["shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}}
"""
SET_UP = """
import django
from django.core.management import call_command
django.setup()
call_command("migrate", run_syncdb=True, verbosity=0)
"""
IN_PLACE_OF_PYTEST_DJANGO = """
import pytest
@pytest.fixture
def transactional_db(): ...
"""
FORKED_WORKER = """
import os, sys
from django.db import connections
from shop.views import place_order
place_order(None, "Emma")
connections.close_all()
if not os.fork():
    place_order(None, "Persuasion")
    sys.exit()
assert os.wait()[1] == 0
"""
BILLED = """
from shop.models import Order
print(*Order.objects.filter(is_billed=True).order_by("id").values_list("book", flat=True))
"""
OUTBOX_ROW = """
import json
from django.db.models.signals import post_save
from django.forms import model_to_dict
from shop.models import Outbox
from shop.outbox import place_order
def show(instance, **_):
    print(json.dumps(model_to_dict(instance), default=str))
post_save.connect(show, Outbox)
place_order(None, "Emma")
assert not Outbox.objects.exists()
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    ours = {"settings.py": SETTINGS, "shop/__init__.py": "", "conftest.py": SET_UP + IN_PLACE_OF_PYTEST_DJANGO}
    for name, text in (FILES | ours).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")


def python(*arguments):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST")}
    ended = subprocess.run([sys.executable, *arguments], env=environment, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stdout


def test_the_pages_tests_pass():
    assert "2 passed" in python("-m", "pytest", "-p", "no:cacheprovider", "-p", "no:trio", "-p", "no:hypothesispytest")


def test_the_command_bills_the_orders_of_forked_workers_and_stops_at_sigterm(barnabas, monkeypatch):
    monkeypatch.setenv("KAFKA_BOOTSTRAP", barnabas.bootstrap)
    python("-c", SET_UP + FORKED_WORKER)
    command = [sys.executable, "-m", "django", "bill", "--health-port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as billing:
        try:
            port = int(billing.stdout.readline().split()[-1])
            barnabas.wait_for_group("billing", lag=0)
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/") as response:
                assert response.read() == b"healthy"
        finally:
            billing.terminate()
    assert billing.returncode == 0
    assert python("-c", SET_UP + BILLED) == "Emma Persuasion\n"


def test_the_router_turns_the_outboxs_row_into_the_same_event(monkeypatch):
    monkeypatch.setenv("KAFKA_BOOTSTRAP", "")
    row = json.loads(python("-c", SET_UP + OUTBOX_ROW))
    config = json.loads(FILES["outbox.json"])["config"]
    prefix = "transforms.outbox."
    settings = {name.removeprefix(prefix): value for name, value in config.items() if name.startswith(prefix)}
    router = plugin(settings.pop("type").removeprefix("io."), settings)
    message = router.apply(replace(change("c", None, row), value_schema=OUTBOX_EVENT))
    assert (message.topic, message.key, json.loads(message.value)) == ("orders", "1", {"id": 1, "book": "Emma"})
