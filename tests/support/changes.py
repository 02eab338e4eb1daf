"""What the change is, and which tests belong to it. docs/internals/tests.md has the rules."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path, PurePosixPath
from typing import Final

from tests.support.releases.previous_release import PREVIOUS_COMMIT

TESTS_OF: Final = {
    "broker": "cluster/failures simulation/scripted simulation unit/broker cluster/nodes interop/comparison",
    "broker/cleanup": "unit/storage/compaction",
    "broker/client_metrics": "cluster/other_clients",
    "broker/delays": "cluster/testing",
    "broker/groups": "cluster/other_clients interop/clients simulation/scripted/coordinators",
    "broker/log_dirs": "cluster/failures simulation/scripted/disks",
    "broker/mirroring": "cluster/mirror simulation/mirror simulation/journeys interop/mirror",
    "broker/repair": "cluster/failures simulation/scripted/disks",
    "broker/metadata_restore": "cluster/operations simulation/journeys",
    "broker/share_state": "cluster/shares interop/clients",
    "broker/shares": "cluster/shares interop/clients",
    "broker/tiering": "cluster/tiering simulation/scripted/tiers simulation/journeys interop/tiering",
    "client": "cluster/client unit/client simulation/client interop/test_client_suite*",
    "controller": "unit/controller cluster/failures simulation cluster/operations cluster/upgrades/test_upgrade.py",
    "controller/mirroring": "cluster/mirror simulation/mirror",
    "controller/policy": "simulation/scripted/security",
    "controller/security": "cluster/security simulation/scripted/security",
    "cygen": "cluster/nodes cluster/failures interop/test_installation.py",
    "deploy": "cluster/deploy cluster/security unit/test_chart.py unit/test_alerts.py interop/test_alerts*",
    "examples": "cluster/examples",
    "protocol": "unit/protocol cluster/nodes cluster/other_clients interop/test_files* interop/test_older_releases.py",
    "setup.py": "interop/test_installation.py",
    "backup": "unit/backup",
    "backup/restoring": "cluster/restore interop/test_backup_restoring.py",
    "backup/saving": "cluster/backup interop/test_backup_saving.py",
    "bridge": "cluster/bridge interop/bridge cluster/services",
    "cli": "cluster/cli unit/cli interop/test_command_line.py interop/test_kafka_programs.py",
    "cli/copy": "interop/connect/test_copy_command.py",
    "cli/dev": "cluster/dev",
    "cli/secure": "cluster/security cluster/deploy",
    "backoff.py": "cluster/failures",
    "compiled.py": "cluster/nodes interop/test_installation.py",
    "connect": "cluster/connect unit/connect simulation/connect interop/connect cluster/services",
    "connect/changes": "cluster/connect/postgres cluster/upgrades/test_copies.py interop/connect/test_sql*",
    "connect/connectors/clickhouse": "interop/connect/clickhouse",
    "connect/connectors/iceberg": "unit/connect/iceberg",
    "connect/connectors/mongodb": "interop/connect/mongodb",
    "connect/connectors/mysql": "interop/connect/mysql",
    "connect/connectors/postgres": "cluster/connect/postgres",
    "connect/connectors/s3": "interop/connect/test_object_store_sinks.py",
    "connect/connectors/search": "interop/connect/test_search_sink.py",
    "connect/connectors/sql": "interop/connect/test_sql*",
    "console": "cluster/console interop/console cluster/services",
    "delays": "simulation/delays cluster/cli/test_delayed* interop/test_send_later.py interop/test_forwarder*",
    "django": "interop/django",
    "frames": "cluster/frames",
    "installation.py": "interop/test_installation.py",
    "java": "interop/connect/test_data_beside_java.py",
    "kube": "cluster/kube unit/kube simulation/kube interop/kube",
    "local": "cluster/dev cluster/testing cluster/deploy cluster/nodes",
    "metadata": "unit/metadata unit/controller simulation/journeys simulation/scripted/controllers",
    "net": "cluster/nodes cluster/services cluster/client",
    "operations": "cluster/operations cluster/cli cluster/console",
    "raft": "unit/raft simulation/scripted/controllers cluster/failures simulation",
    "registry": "cluster/registry simulation/scripted/registry cluster/services",
    "replicated": "unit/replicated cluster/failures cluster/other_clients interop/clients simulation",
    "runtime": "cluster/nodes cluster/security cluster/services",
    "schemas": "unit/client/schemas cluster/registry cluster/frames",
    "server": "cluster/nodes cluster/security simulation/scripted/controllers cluster/failures interop/comparison",
    "server/dashboards": "interop/test_jmx_names.py",
    "service": "cluster/services simulation/scripted/test_witness.py",
    "sql": "cluster/sql unit/sql simulation/sql interop/sql cluster/services",
    "storage": "unit/storage cluster/failures simulation/scripted/disks simulation interop/test_files*",
    "storage/bucket": "cluster/tiering interop/tiering",
    "storage/disk": "cluster/upgrades/test_journal.py simulation/scripted/durability",
    "storage/log_dirs": "unit/storage/log_dirs interop/test_directory_assignments.py",
    "storage/remote": "cluster/tiering simulation/scripted/tiers",
    "streams": "unit/streams cluster/streams simulation/streams interop/streams",
    "system.py": "cluster/systems",
    "testing": "unit/testing cluster/testing",
    "topic_settings": "unit/storage unit/metadata cluster/nodes",
}
"""The tests of each source folder. A subfolder has the tests of its parent's row too.

The keys leave out `src/barnabas/`, and the values `tests/`.
"""
ROOT: Final = Path(__file__).parents[2]
_DAY: Final = 24 * 3600


def _git(*words: str) -> list[str]:
    return subprocess.run(["git", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def base() -> str:
    """SINCE, or else the branch as it was a day before its last commit, but not before the previous release."""
    if since := os.environ.get("SINCE"):
        return since
    [latest] = _git("log", "-1", "--format=%ct")
    commits = _git("log", "--first-parent", "--format=%ct %h", f"{PREVIOUS_COMMIT}..HEAD")
    return next((name for when, name in map(str.split, commits) if int(when) <= int(latest) - _DAY), PREVIOUS_COMMIT)


def changed_files() -> set[str]:
    """Committed or not."""
    new = _git("ls-files", "--others", "--exclude-standard")
    return {*new, *_git("diff", "--name-only", "--no-renames", base(), "--")}


def entries_of(file: str) -> set[str]:
    """The entries of all rows that apply to a file. A file of tests leads to itself."""
    if file.startswith("tests/"):
        return {file.removeprefix("tests/")}
    path = PurePosixPath(file.removeprefix("src/barnabas/"))
    return {entry for each in (path, *path.parents) for entry in TESTS_OF.get(str(each), "").split()}


def covers(entry: str, test_file: str) -> bool:
    """An entry is a file, a folder, or the beginning of some names and a star."""
    return f"{test_file}/".startswith(f"tests/{entry[:-1]}" if entry.endswith("*") else f"tests/{entry}/")


def of_the_change(test_files: set[str]) -> set[str]:
    entries = {entry for file in changed_files() for entry in entries_of(file)}
    return {file for file in test_files if any(covers(entry, file) for entry in entries)}
