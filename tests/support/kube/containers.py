"""What a container gets from its pod's spec: files, environment and command. A folder stands for its file system."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
import tempfile
from base64 import b64decode
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final, TypeAlias

from tests.support.kube.control_plane import ROOT, Object

Find: TypeAlias = Callable[[str, str], Object]
"""Returns an object of the pod's namespace by plural and name. It is empty if there is none."""

_BIN: Final = Path(sys.executable).parent
_PLURALS: Final = {"configMap": "configmaps", "secret": "secrets"}


class CannotStart(Exception):
    """The container waits. The arguments are Kubernetes' reason, and a message."""


def network_environment(names: Path, address: str, hostname: str, namespace: str) -> dict[str, str]:
    """Puts a Python process into the pods' network."""
    return {
        "PYTHONPATH": f"{Path(__file__).parent / 'site'}{os.pathsep}{ROOT}",
        "STAND_IN_POD": json.dumps([str(names), address, hostname, namespace]),
    }


def project(folder: Path, files: Mapping[str, bytes]) -> None:
    """Replace all files at once, as a kubelet does: each is a link into `..data`, and that link is swapped."""
    folder.mkdir(parents=True, exist_ok=True)
    fresh = Path(tempfile.mkdtemp(prefix="..", dir=folder))
    for name, content in files.items():
        (fresh / name).parent.mkdir(parents=True, exist_ok=True)
        (fresh / name).write_bytes(content)
    (folder / "..data_tmp").symlink_to(fresh.name)
    (folder / "..data_tmp").replace(folder / "..data")
    for each in fresh.iterdir():
        if not (folder / each.name).is_symlink():
            (folder / each.name).symlink_to(f"..data/{each.name}")
    for each in folder.iterdir():
        if not each.exists():
            each.unlink()
        elif not each.is_symlink() and each != fresh:
            shutil.rmtree(each)


class Sandbox:
    """The volumes of one pod. Mount paths are rewritten in commands, variables and mounted files."""

    def __init__(self, pod: Object, folder: Path, disks: Path, find: Find, token: Callable[[], str]) -> None:
        self._token: Final = token
        self._pod: Final = pod
        self._folder: Final = folder
        self._find: Final = find
        self._places: Final[dict[str, Path]] = {}
        self.mounted: dict[str, dict[str, bytes]] = {}
        spec = pod["spec"]
        self._volumes: Final = [
            each for each in spec.get("volumes", []) if not each["name"].startswith("kube-api-access")
        ]
        for volume in self._volumes:
            place = folder / volume["name"]
            if source := volume.get("persistentVolumeClaim"):
                place = _mount_point(disks, self._needed("persistentvolumeclaims", source["claimName"])["metadata"])
            place.mkdir(parents=True, exist_ok=True)
            for container in (*spec.get("initContainers", []), *spec["containers"]):
                for mount in container.get("volumeMounts", []):
                    if mount["name"] == volume["name"]:
                        assert "subPath" not in mount, "the stand-in does not support subPath"
                        self._places[mount["mountPath"].rstrip("/")] = place

    def files(self) -> dict[str, dict[str, bytes]]:
        """What each volume should hold now."""
        found: dict[str, dict[str, bytes]] = {}
        for volume in self._volumes:
            for source in volume.get("projected", {}).get("sources", [volume]):
                for kind in source.keys() & {*_PLURALS, "downwardAPI", "serviceAccountToken"}:
                    found.setdefault(volume["name"], {}).update(self._files_of(kind, source[kind]))
        return found

    def mount(self, volumes: dict[str, dict[str, bytes]]) -> None:
        for name, files in volumes.items():
            if files != self.mounted.get(name):
                moved = {path: os.fsencode(self._moved(os.fsdecode(content))) for path, content in files.items()}
                project(self._folder / name, moved)
        self.mounted = volumes

    def process(self, container: Object) -> tuple[list[str], dict[str, str]]:
        """The command and the environment. An image with the tag `missing` cannot be pulled."""
        if container["image"].endswith(":missing"):
            raise CannotStart("ImagePullBackOff", f"there is no image {container['image']}")
        variables: dict[str, str] = {}
        for source in container.get("envFrom", []):
            for kind in _PLURALS:
                if reference := source.get(f"{kind}Ref"):
                    prefix = source.get("prefix", "")
                    variables |= {prefix + key: value.decode() for key, value in self._data(kind, reference).items()}
        for each in container.get("env", []):
            value = (
                self._value(each["valueFrom"]) if "valueFrom" in each else _expanded(each.get("value", ""), variables)
            )
            if value is not None:
                variables[each["name"]] = value
        program, *words = (*container.get("command", [""]), *container.get("args", []))
        if program.removeprefix("/opt/barnabas/bin/") not in ("barnabas", "python"):
            raise CannotStart("RunContainerError", "the stand-in runs only the commands barnabas and python")
        command = [str(_BIN / Path(program).name), *(self._moved(_expanded(word, variables)) for word in words)]
        basics = {"PATH": f"{_BIN}{os.pathsep}{os.defpath}", "HOME": str(self._folder), "LANG": "C.UTF-8"}
        return command, basics | {name: self._moved(value) for name, value in variables.items()}

    def _moved(self, text: str) -> str:
        paths = "|".join(map(re.escape, sorted(self._places, key=len, reverse=True)))
        return (
            re.sub(rf"(?<![\w./-])({paths})(?![\w.-])", lambda match: str(self._places[match[0]]), text)
            if paths
            else text
        )

    def _files_of(self, kind: str, source: Object) -> dict[str, bytes]:
        if kind == "serviceAccountToken":
            return {source["path"]: self._token().encode()}
        if kind == "downwardAPI":
            return {item["path"]: (self._value(item) or "").encode() for item in source["items"]}
        data = self._data(kind, source, *(item["key"] for item in source.get("items", [])))
        return (
            {item["path"]: data[item["key"]] for item in source["items"] if item["key"] in data}
            if "items" in source
            else data
        )

    def _data(self, kind: str, reference: Object, *keys: str) -> dict[str, bytes]:
        name, is_optional = reference.get("secretName") or reference["name"], reference.get("optional")
        data = (self._find if is_optional else self._needed)(_PLURALS[kind], name).get("data", {})
        if not is_optional and (absent := set(keys) - set(data)):
            raise CannotStart("CreateContainerConfigError", f"{name} lacks {sorted(absent)}")
        return {key: b64decode(value) if kind == "secret" else value.encode() for key, value in data.items()}

    def _needed(self, plural: str, name: str) -> Object:
        if found := self._find(plural, name):
            return found
        raise CannotStart("ContainerCreating", f"{plural}/{name} not found")

    def _value(self, source: Object) -> str | None:
        for kind in _PLURALS:
            if reference := source.get(f"{kind}KeyRef"):
                content = self._data(kind, reference, reference["key"]).get(reference["key"])
                return None if content is None else content.decode()
        path, _, key = source["fieldRef"]["fieldPath"].removesuffix("']").partition("['")
        value: Any = self._find("pods", self._pod["metadata"]["name"])
        for step in (*path.split("."), *([key] if key else [])):
            value = value.get(step, {})
        return str(value or "")


def _mount_point(disks: Path, claim: Object) -> Path:
    """A claim that is made again is empty, but has the same path. Nodes remember their paths."""
    disk, link = disks / str(claim["uid"]), disks.with_name("mounts") / f"{claim['namespace']}_{claim['name']}"
    disk.mkdir(parents=True, exist_ok=True)
    link.parent.mkdir(exist_ok=True)
    if link.resolve() != disk:
        link.unlink(missing_ok=True)
        link.symlink_to(disk)
    return link


def _expanded(text: str, variables: Mapping[str, str]) -> str:
    return re.sub(r"\$\$|\$\(([^)]+)\)", lambda match: variables.get(match[1], match[0]) if match[1] else "$", text)
