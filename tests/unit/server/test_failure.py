"""What is said of a node that ended because of several errors at once."""

from __future__ import annotations

import pytest

from barnabas.runtime.failure import NodeFailure, cause_of
from barnabas.storage.disk.disk import StorageError

FULL = StorageError("/data", "t-0", OSError(28, "No space left on device"))
ENDED = NodeFailure("the metadata log failed")


@pytest.mark.parametrize("errors", [[FULL], [FULL, FULL], [FULL, ENDED], [ExceptionGroup("", [FULL]), FULL]])
def test_a_disk_that_fails_in_several_tasks_is_one_cause(errors: list[Exception]) -> None:
    assert cause_of(ExceptionGroup("", errors)) is FULL


def test_an_error_that_nobody_expects_is_not_hidden_behind_others() -> None:
    group = ExceptionGroup("", [ENDED, ValueError()])
    assert cause_of(group) is group
