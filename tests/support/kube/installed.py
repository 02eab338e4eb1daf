"""The operator as its own manifests install it: a Deployment, with a service account and that account's permissions."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path
from typing import Final

from tests.support.kube.control_plane import ControlPlane, Object
from tests.support.releases.previous_release import previous_sources
from tests.support.waiting import eventually

OPERATOR: Final = "barnabas-operator"
IMAGE: Final = "barnabas:1"
COMMAND: Final = str(Path(sys.executable).with_name("barnabas"))


def install_operator(plane: ControlPlane, *options: str) -> None:
    """Returns when the API server knows the operator's kinds."""
    _install(plane, {}, "--image", IMAGE, *options)


def install_release(plane: ControlPlane, commit: str) -> str:
    """The operator of an earlier release. Returns the name of that release's image."""
    sources, image = previous_sources(commit, plane.directory / "images" / commit), f"barnabas:{commit}"
    _install(plane, {"PYTHONPATH": str(sources)}, "--image", image)
    return image


def _install(plane: ControlPlane, variables: dict[str, str], *options: str) -> None:
    command = [COMMAND, "operator", "manifests", *options]
    manifests = subprocess.check_output(command, text=True, env=os.environ | variables)
    plane.kubectl("apply", "--request-timeout=300s", "-f", "-", given=manifests)
    definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    eventually(lambda: all(map(_is_established, plane.request("GET", definitions)["items"])), "the kinds are known")


def _is_established(definition: Object) -> bool:
    return condition(definition, "Established").get("status") == "True"


def condition(item: Object, kind: str = "Ready") -> Object:
    """Empty if the object has no such condition."""
    return next((each for each in item.get("status", {}).get("conditions") or () if each["type"] == kind), {})
