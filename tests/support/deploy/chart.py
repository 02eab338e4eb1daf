"""The Helm chart as Kubernetes would see it: its objects, and each pod with its variables and settings."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import yaml

CHART = Path(__file__).parents[3] / "deploy" / "kubernetes"
CLUSTER_ID = "Hk3dhZ0TRvW2mbqUfvXAcg"
ZONE = "zone-a"
SERVICES = ("registry", "connect", "sql", "console", "bridge")
WITH_SERVICES = ("usersSecret=logins", *(f"{name}.enabled=true" for name in SERVICES))


def helm(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Run helm, or skip the test."""
    if shutil.which("helm") is None:
        pytest.skip("helm is not installed")
    return subprocess.run(["helm", *arguments], capture_output=True, text=True, check=False)


def render(*values: str, release: str = "1.35.0") -> list[dict[str, Any]]:
    """The objects of a release `kafka` in the namespace `shop`, with values as `brokers.replicas=1`."""
    given = [word for value in (f"clusterId={CLUSTER_ID}", *values) for word in ("--set", value)]
    done = helm("template", "kafka", str(CHART), "--namespace", "shop", "--kube-version", release, *given)
    assert done.returncode == 0, done.stderr
    return [each for each in yaml.safe_load_all(done.stdout) if each]


def of_kind(objects: list[dict[str, Any]], kind: str) -> dict[str, dict[str, Any]]:
    """By name."""
    return {each["metadata"]["name"]: each for each in objects if each["kind"] == kind}


@dataclass(frozen=True, slots=True)
class Pod:
    """A pod of a stateful set: its name, its variables, and the files in /etc/barnabas."""

    name: str
    variables: dict[str, str]
    files: dict[str, str]
    command: list[str]


def pods(objects: list[dict[str, Any]]) -> Iterator[Pod]:
    """The pods as Kubernetes starts them, all in one zone."""
    files = of_kind(objects, "ConfigMap")
    for owner, each in of_kind(objects, "StatefulSet").items():
        [container] = each["spec"]["template"]["spec"]["containers"]
        for index in range(each["spec"]["replicas"]):
            facts = {
                "metadata.name": f"{owner}-{index}",
                "spec.nodeName": f"machine-{index}",
                "metadata.labels['apps.kubernetes.io/pod-index']": str(index),
                "metadata.labels['topology.kubernetes.io/zone']": ZONE,
            }
            variables: dict[str, str] = {}
            for variable in container["env"]:
                text = variable.get("value") or facts[variable["valueFrom"]["fieldRef"]["fieldPath"]]
                for name, value in variables.items():
                    text = text.replace(f"$({name})", value)
                variables[variable["name"]] = text
            yield Pod(f"{owner}-{index}", variables, files[owner]["data"], container["command"])
