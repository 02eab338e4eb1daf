"""Each service accepts the settings that the operator writes for it."""

import pytest
import trio

from barnabas.console import properties as console
from barnabas.kube.api.objects import DEPLOYMENT, SECRET, SERVICE, key_of
from barnabas.kube.cluster.spec import KAFKA
from barnabas.kube.entities.secrets import texts_in
from barnabas.kube.entities.workloads import FOLDER
from barnabas.kube.runtime.conditions import conditions_of
from barnabas.kube.runtime.kinds import Outcome
from barnabas.kube.runtime.reconciler import Reconciler
from barnabas.kube.services import keeper
from barnabas.kube.users.spec import USER
from barnabas.registry import settings as registry
from barnabas.service.sources import as_written
from barnabas.sql import properties as sql
from tests.support.kube.entities import HOME, LISTENER, authority, secret, shop
from tests.support.kube.memory import MemoryApi
from tests.support.kube.operating import operating

OPEN = {"allowAnonymous": True}
PLAIN = {"listeners": [LISTENER | {"tls": False, "authentication": None}]}


class Services(Reconciler):
    kind, watches, permissions = KAFKA, keeper.WATCHES, keeper.PERMISSIONS

    async def reconcile(self, resource):
        return Outcome(conditions=await keeper.keep_services(self.context, resource))


@pytest.mark.parametrize(
    "spec",
    [
        {"schemaRegistry": {}, "sql": {}, "console": {}},
        {"schemaRegistry": {"usersSecret": "people"}, "sql": {}, "console": {}},
        {"schemaRegistry": {"usersSecret": "people"}, "sql": OPEN, "console": OPEN},
        {"schemaRegistry": OPEN, "sql": OPEN, "console": OPEN, "kafka": PLAIN},
    ],
)
async def test_services_come_rest_and_go(spec, tmp_path, autojump_clock):
    api = MemoryApi()
    for item in shop("k:9093", **spec), authority("cluster"), secret("people", {"users": "anna: secret"}):
        api.put(item)
    async with operating(api, [Services]):
        for _ in range(4):
            await trio.sleep(1)
            for key in map(key_of, api.list(USER.type)):
                api.put(secret(key.name, {"password": 'a"b\\'}))
                api.patch(USER.type, *key, {"status": {"secret": key.name, "secretVersion": "1"}})
        for role, module in {"schema-registry": registry, "sql": sql, "console": console}.items():
            for name, text in texts_in(api.get(SECRET, HOME, f"shop-{role}-config")).items():
                (tmp_path / name).write_text(text.replace(FOLDER, str(tmp_path)))
            module.read_settings(as_written(tmp_path / "service.properties", []))
        api.requests.clear()
        await trio.sleep(200)
        assert api.writes == []
        api.put(shop("k:9093"))
        await trio.sleep(1)
    assert api.list(DEPLOYMENT) + api.list(SERVICE) + api.list(USER.type) == []


@pytest.mark.parametrize(
    ("spec", "condition", "text"),
    [
        ({"console": {}}, "ConsoleReady", "logins need a listener"),
        ({"schemaRegistry": {"usersSecret": "people", **OPEN}}, "SchemaRegistryReady", "usersSecret or allowAnonymous"),
        ({"sql": OPEN | {"config": {"listeners": "x"}}}, "SqlReady", "remove listeners"),
        ({"console": OPEN | {"config": {"security.protocol": "SSL"}}}, "ConsoleReady", "remove security.protocol"),
    ],
)
async def test_a_refused_service_gets_no_pods(spec, condition, text, autojump_clock):
    api = MemoryApi()
    api.put(shop("k:9093", kafka=PLAIN, **spec))
    api.put(authority("cluster"))
    async with operating(api, [Services]):
        await trio.sleep(1)
    assert text in conditions_of(api.get(KAFKA.type, HOME, "shop"))[condition]["message"]
    assert api.list(DEPLOYMENT) == []
