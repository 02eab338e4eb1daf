"""Names that differ only in case never share a folder."""

import os

import pytest

from barnabas.connect.connectors.s3.checkpoints import Checkpoints
from barnabas.connect.connectors.s3.folder import ClosedFolder
from barnabas.storage.bucket.errors import Refused


@pytest.fixture
def ignore_case(monkeypatch):
    """Other spellings lead to the folder, but no listing shows them."""
    listdir = os.listdir
    monkeypatch.setattr(os, "listdir", lambda path: [x for x in listdir(path) if not os.path.islink(f"{path}/{x}")])

    def of(folder):
        for name in folder.name.lower(), folder.name.upper(), folder.name.swapcase():
            folder.with_name(name).symlink_to(folder)

    return of


def test_a_connector_does_not_go_on_from_the_checkpoint_of_another(tmp_path, ignore_case):
    first, second = (Checkpoints(ClosedFolder(str(tmp_path)), name, ("t", 0), 100) for name in ("Lake", "lake"))
    first.commit(7, {})
    ignore_case(tmp_path / "_connector=Lake")
    with pytest.raises(Refused, match="_connector=lake cannot be kept beside _connector=Lake"):
        second.take_over()
    first.commit(8, {})


def test_a_record_is_not_filed_under_another_value(tmp_path, ignore_case):
    bucket = ClosedFolder(str(tmp_path))
    bucket.put("t/city=Paris/0", b"")
    ignore_case(tmp_path / "t/city=Paris")
    with pytest.raises(Refused, match="ignores case"):
        bucket.copy("t/city=Paris/0", "t/city=paris/1")
    assert os.listdir(tmp_path / "t/city=Paris") == ["0"]


def test_other_disks_keep_both(tmp_path):
    bucket = ClosedFolder(str(tmp_path))
    for name in "a/0", "A/0", "a/1":
        bucket.put(name, b"")
    assert [each.name for each in bucket.objects("")] == ["A/0", "a/0", "a/1"]
