"""What `barnabas operator manifests` prints."""

from typing import Annotated, Any, Literal

import pytest
import yaml
from msgspec import Meta

from barnabas.kube.manifests.definitions import definition
from barnabas.kube.manifests.installation import installation
from barnabas.kube.manifests.schemas import schema_of
from barnabas.kube.program import RECONCILERS
from barnabas.kube.runtime.kinds import Spec
from tests.support.cli.command_harness import run_command


class Disk(Spec, tag="disk"):
    size_limit: int


class Memory(Spec, tag="memory"):
    pass


@pytest.mark.parametrize(
    ("type", "schema"),
    [
        (Annotated[int, Meta(gt=0)] | None, {"type": "integer", "minimum": 0, "exclusiveMinimum": True}),
        (int | str, {"x-kubernetes-int-or-string": True}),
        (dict[str, Any], {"type": "object", "x-kubernetes-preserve-unknown-fields": True}),
        (tuple[Literal["a"], ...], {"type": "array", "items": {"type": "string", "enum": ["a"]}}),
        (
            Disk | Memory,
            {
                "type": "object",
                "properties": {
                    "sizeLimit": {"type": "integer"},
                    "type": {"type": "string", "enum": ["disk", "memory"]},
                },
                "required": ["type"],
            },
        ),
    ],
)
def test_schemas_are_structural(type, schema):
    assert schema_of(type) == schema


def cluster_wide(**options):
    (role,) = [each for each in installation(RECONCILERS, image="a", **options) if each["kind"] == "ClusterRole"]
    return {(name, verb) for rule in role["rules"] for name in rule["resources"] for verb in rule["verbs"]}


def test_the_operator_can_grant_nothing_and_enter_no_pod():
    words = {word for pair in cluster_wide() for word in pair}
    assert "events" in words
    assert not words & {"*", "pods/exec", "roles", "rolebindings", "customresourcedefinitions"}
    assert {word for pair in cluster_wide() if "serviceaccounts" in str(pair) for word in pair} == {
        "serviceaccounts",
        "get",
        "create",
        "patch",
        "delete",
    }


def test_outside_its_namespaces_it_only_reads_nodes_and_removes_finalizers():
    assert {pair for pair in cluster_wide(watched=["a"]) if not pair[0].startswith("kafka")} <= {("nodes", "get")}


def test_the_options_reach_the_deployment(capfdbinary, tmp_path):
    options = ["--image=example.com/b:1", "--namespace=kafka", "--watch=123", "--watch=no"]
    result = run_command(capfdbinary, tmp_path / "in", "operator", "manifests", "--standbys=1", *options)
    *others, deployment = yaml.safe_load_all(result.out)
    assert deployment["spec"]["replicas"] == 2
    assert deployment["spec"]["template"]["spec"]["containers"][0]["args"] == [*options, "--http=:9292"]
    assert [each["metadata"]["namespace"] for each in others if each["kind"] == "Role"] == ["kafka", "123", "no"]
    assert "Namespace" not in [each["kind"] for each in others]


@pytest.mark.parametrize("words", ["--watch=a manifests", "manifests --watch=a,b", "manifests --image="])
def test_wrong_options_print_no_manifests(capfdbinary, tmp_path, words):
    result = run_command(capfdbinary, tmp_path / "in", "operator", *words.split())
    assert (result.code, result.out) == (2, "")


@pytest.mark.parametrize("kind", [each.kind for each in RECONCILERS if each.kind.scalable], ids=lambda kind: kind.name)
def test_an_autoscaler_finds_the_pods(kind):
    (version,) = definition(kind)["spec"]["versions"]
    field = version["subresources"]["scale"]["labelSelectorPath"].removeprefix(".status.")
    assert schema_of(kind.status)["properties"][field]["type"] == "string"
