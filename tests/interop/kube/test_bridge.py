"""The manual's KafkaBridge, on a real API server: each caller has the ACLs of its KafkaUser."""

import re
import ssl
from pathlib import Path

import httpx
import pytest
import yaml

from barnabas.kube.entities.secrets import texts_in
from tests.interop.kube.test_entities import ONE_NODE, apply
from tests.support.kube.entities import LISTENER, acls, resource
from tests.support.kube.installed import install_operator
from tests.support.kube.kubelet import Kubelet
from tests.support.kube.shop import Shop
from tests.support.waiting import SECONDS

pytestmark = pytest.mark.proof
PAGE = (Path(__file__).parents[3] / "docs/kubernetes/bridge.md").read_text()


def test_the_page(plane):
    bridge, registry = map(yaml.safe_load, re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL))
    kafka = ONE_NODE | {"listeners": [LISTENER], "authorization": {"type": "simple"}}
    with Kubelet(plane) as kubelet:
        install_operator(plane)
        apply(shop := Shop(plane, kubelet), resource("Kafka", "shop", kafka=kafka, schemaRegistry={}))
        rules = acls("topic orders Create Write Read")
        apply(shop, resource("KafkaUser", "anna", authentication={"type": "scram-sha-512"}, authorization=rules))
        apply(shop, resource("KafkaTopic", "orders", partitions=1, replicas=1))
        apply(shop, resource("KafkaBridge", "web", **bridge["spec"] | registry["spec"] | {"replicas": 1}))

        def entry(name, key):
            return texts_in(plane.get("secrets", name))[key]

        [pod] = (each for each in kubelet.pods if each.name.startswith("web-bridge"))
        trust = ssl.create_default_context(cadata=entry("web-bridge-service-cert", "ca.crt"))
        with httpx.Client(base_url=f"https://{pod.address}:8080", verify=trust, timeout=SECONDS) as http:

            def produce(topic, **auth):
                body = {"value_schema": '"string"', "records": [{"value": "tea"}]}
                headers = {"content-type": "application/vnd.kafka.avro.v2+json"}
                name = {"sni_hostname": "web-bridge-service"}
                return http.post(f"/topics/{topic}", json=body, headers=headers, extensions=name, **auth)

            anna = ("anna", entry("anna", "password"))
            assert produce("orders").status_code == 401
            assert produce("payroll", auth=anna).status_code == 403
            assert produce("orders", auth=anna).json()["offsets"][0]["offset"] == 0
        assert shop.forbidden() == []
