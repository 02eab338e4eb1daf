"""The policy for records that fail, and the headers of dead letters."""

from datetime import timedelta
from functools import partial

import pytest

from barnabas.client import ConfigurationError, ConsumerRecord, DeadLetters, Retry
from barnabas.client.dead_letters.headers import failure_headers, name_of, read_failure
from barnabas.client.dead_letters.policy import Attempts, retry_of
from barnabas.client.dead_letters.retry import is_fatal

PLACE = ("t", 0)


def test_pauses_double_up_to_the_longest():
    attempts = Attempts(retry_of(DeadLetters("d", attempts=6, backoff=timedelta(seconds=1), max_backoff=5)))
    assert [attempts.failed(PLACE, 7, OSError(), 0) for _ in range(6)] == [1, 2, 4, 5, 5, None]
    assert attempts.failed(PLACE, 8, OSError(), 0) == 1


def test_what_is_not_given_is_the_default_of_retry():
    assert retry_of(DeadLetters("d")) == Retry()
    assert retry_of(DeadLetters("d", backoff=45)) == Retry(backoff=45, max_backoff=45)


def test_attempts_are_not_cut_short_by_a_duration():
    attempts = Attempts(retry_of(DeadLetters("d", attempts=3)))
    assert [attempts.failed(PLACE, 0, OSError(), hour * 3600) for hour in range(3)] == [0.5, 1, None]


def test_very_many_attempts_do_not_overflow():
    attempts = Attempts(retry_of(DeadLetters("d", attempts=5000)))
    assert [attempts.failed(PLACE, 0, OSError(), 0) for _ in range(2000)][-1] == 30


def test_errors_count_inside_exception_groups():
    attempts = Attempts(retry := retry_of(DeadLetters("d", fatal=[OSError], not_retried=KeyError)))
    assert is_fatal(retry, ExceptionGroup("", [KeyError(), ExceptionGroup("", [ConnectionError()])]))
    assert not is_fatal(retry, KeyError())
    assert attempts.failed(PLACE, 0, ExceptionGroup("", [KeyError()]), 0) is None


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({"topic": ""}, "needs a name"),
        ({"attempts": 0}, "attempts must be at least 1"),
        ({"backoff": -1}, "backoff must be at least 0"),
        ({"backoff": 120, "max_backoff": 60}, "max_backoff"),
        ({"fatal": "OSError"}, "fatal must be a subclass of Exception"),
        ({"not_retried": [KeyboardInterrupt]}, "each of not_retried must be a subclass of Exception"),
    ],
)
def test_wrong_settings_are_refused(settings, text):
    with pytest.raises(ConfigurationError, match=text):
        DeadLetters(**{"topic": "d", **settings})


class Unprintable(Exception):
    def __str__(self):
        raise RuntimeError


@pytest.mark.parametrize("error", [Unprintable(), ValueError("x" * 1_000_000)], ids=["unprintable", "long"])
def test_any_error_gives_small_headers(error):
    record = ConsumerRecord("t", 1, 2, 3, None, None, [])
    headers = failure_headers(record, error, stage="TASK_PUT", by=print, group=None, attempts=1)
    failure = read_failure(headers)
    assert (failure.topic, failure.partition, failure.offset, failure.group) == ("t", 1, 2, None)
    assert failure.cause == name_of(type(error))
    assert sum(len(value) for _, value in headers) < 10_000


def test_functions_have_names():
    assert name_of(partial(read_failure, [])) == "barnabas.client.dead_letters.headers.read_failure"
    assert name_of(Unprintable()) == f"{__name__}.Unprintable"


@pytest.mark.parametrize("value", [None, b"", b"-1", b"\x00\x00\x00\x01", b"9" * 5000, "²".encode()])
def test_an_unreadable_number_is_missing(value):
    assert read_failure([("__connect.errors.partition", value)]).partition is None
