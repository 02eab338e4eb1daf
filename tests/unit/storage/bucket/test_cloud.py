"""Answers that the stores' documentation allows, and that a healthy server rarely gives.

The server here imitates reads and conditional writes. It gives ETags as S3 and Azure do, and generations as Google
does. It refuses the deletions of S3 and Azure, which must not keep a swap from working.
"""

import base64
import hashlib
import json
import sys
import threading
import traceback
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import obstore
import pytest

from barnabas.storage.bucket import cloud
from barnabas.storage.bucket.errors import Conflict, Full, Missing, Refused, Unavailable
from barnabas.storage.bucket.location import BucketLocation, LocationError
from barnabas.storage.bucket.opening import open_bucket

SECRET = base64.b64encode(b"a secret of the test").decode()
LISTED = "<Contents><Key>p/{}</Key><Size>{}</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", generation=0):
        self.send_response(status)
        for name, value in (("ETag", f'"{generation}"'), ("x-goog-generation", generation)):
            self.send_header(name, value)
        self.send_header("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def refuse(self, status, code):
        self.answer(
            status,
            f"<Error><Code>{code}</Code><Message>You sent {SECRET}, and no Content-MD5</Message></Error>".encode(),
        )

    def do_GET(self):
        self.server.last_request = f"{self.path}\n{self.headers}"
        if self.server.planned:
            self.refuse(*self.server.planned.pop(0)[:2])
        elif "list-type" in self.path:
            listed = "".join(LISTED.format(*each) for each in self.server.listed)
            self.answer(200, f"<ListBucketResult>{listed}</ListBucketResult>".encode())
        elif self.path in self.server.objects:
            self.answer(200, *self.server.objects[self.path])
        else:
            self.refuse(404, "NoSuchKey")

    def do_PUT(self):
        server, body = self.server, self.rfile.read(int(self.headers["Content-Length"]))
        server.last_headers = self.headers
        status, code, carried_out = server.planned.pop(0) if server.planned else (200, "", True)
        current = server.objects.get(self.path, (b"", 0))[1]
        wanted = {
            "If-None-Match": "*" if not current else None,
            "If-Match": f'"{current}"',
            "x-goog-if-generation-match": str(current),
        }
        if any(self.headers.get(name, value) != value for name, value in wanted.items() if name not in server.ignores):
            self.refuse(412, "PreconditionFailed")
            return
        if carried_out:
            server.objects[self.path] = (body, current + 1)
        if code:
            self.refuse(status, code)
        else:
            self.answer(200, generation=current + 1)

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        if "comp=batch" not in self.path or not self.server.planned:
            self.refuse(403, "AccessDenied")
            return
        inner = f"HTTP/1.1 {self.server.planned.pop(0)[0]} Reason\r\nContent-Length: 0\r\n\r\n"
        body = f"--b\r\nContent-Type: application/http\r\nContent-ID: 0\r\n\r\n{inner}\r\n--b--\r\n".encode()
        self.send_response(202)
        self.send_header("Content-Type", "multipart/mixed; boundary=b")
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_DELETE(self):
        self.answer(204)


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setattr(cloud, "_BUSY_PAUSES", (0, 0))
    monkeypatch.setattr(cloud, "_RETRIES", 1)
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.objects, server.planned, server.ignores = {}, [], ()
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def bucket_of(server, scheme="s3", options=()):
    endpoint = f"http://127.0.0.1:{server.server_port}"
    account = {"gcs_base_url": endpoint, "disable_oauth": True, "client_email": "", "private_key": ""}
    keys = {
        "s3": {"access.key.id": "id", "secret.access.key": SECRET, "metadata.endpoint": endpoint},
        "gs": {"service.account.key": json.dumps({**account, "private_key_id": ""})},
        "az": {"account.name": "account", "account.key": SECRET},
    }
    return open_bucket(BucketLocation(f"{scheme}://records/p", {"endpoint": endpoint, **keys[scheme], **dict(options)}))


@pytest.mark.parametrize("scheme", ["s3", "gs", "az"])
def test_each_store_gets_its_own_conditions(server, scheme):
    bucket = bucket_of(server, scheme)
    with pytest.raises(Missing):
        bucket.get("head")
    first = bucket.swap("head", b"1", None)
    assert bucket.get("head") == (b"1", first)
    bucket.swap("head", b"2", first)
    for stale in (None, first):
        with pytest.raises(Conflict):
            bucket.swap("head", b"3", stale)
    assert bucket.get("head").data == b"2"


def test_a_swap_that_lost_its_answer_is_not_a_conflict_with_itself(server):
    bucket = bucket_of(server)
    version = bucket.swap("head", b"1", None)
    server.planned.append((500, "InternalError", True))
    with pytest.raises(Unavailable, match="s3://records/p/head: the store answered with HTTP 500 InternalError"):
        bucket.swap("head", b"2", version)
    assert bucket.get("head").data == b"2"


@pytest.mark.parametrize(
    ("scheme", "code", "error"),
    [("s3", "ConditionalRequestConflict", Unavailable), ("az", "BlobAlreadyExists", Conflict)],
)
def test_409_is_a_conflict_only_at_azure(server, scheme, code, error):
    bucket = bucket_of(server, scheme)
    bucket.swap("other", b"", None)
    server.planned.append((409, code, False))
    with pytest.raises(error):
        bucket.swap("head", b"1", None)


def test_a_swap_waits_out_googles_limit_for_one_name(server):
    bucket = bucket_of(server, "gs")
    version = bucket.swap("head", b"1", None)
    server.planned += [(429, "SlowDown", False)] * 2
    assert bucket.swap("head", b"2", version) == bucket.get("head").version


def test_no_cache_of_google_may_keep_a_head(server):
    bucket_of(server, "gs").swap("head", b"1", None)
    assert server.last_headers["Cache-Control"] == "no-store"


def test_a_listing_goes_on_after_the_placeholder_of_a_folder(server):
    server.listed = [("t/0/", 0), ("t/0/head", 1)]
    assert [each.name for each in bucket_of(server, "gs").objects("t", after="t/0")] == ["t/0/head"]


def test_a_variable_that_would_displace_googles_key_is_named(server, monkeypatch):
    monkeypatch.setenv("GOOGLE_SERVICE_ACCOUNT", "another.json")
    with pytest.raises(Refused, match="GOOGLE_SERVICE_ACCOUNT"):
        bucket_of(server, "gs").get("head")


def test_other_requests_are_repeated(server):
    bucket = bucket_of(server)
    server.planned.append((503, "SlowDown", False))
    bucket.put("a", b"1")
    server.planned.append((503, "SlowDown"))
    assert bucket.get("a").data == b"1"


@pytest.mark.parametrize("header", ["If-Match", "If-None-Match"])
def test_a_store_that_ignores_a_condition_gets_no_swap(server, header):
    server.ignores, bucket = (header,), bucket_of(server)
    for _ in range(2):
        with pytest.raises(Refused, match="ignores the conditions of writes"):
            bucket.swap("head", b"1", None)
    assert "/records/p/head" not in server.objects
    assert len(server.objects) == 1


@pytest.mark.parametrize(
    ("scheme", "status", "code", "reason"),
    [
        ("s3", 403, "AccessDenied", "refuses the keys"),
        ("s3", 400, "InvalidRequest", "option checksum=sha256"),
        ("s3", 400, "KMS.DisabledException", "the key that encrypts"),
        ("gs", 403, "RetentionPolicyNotMet", "retention policy"),
        ("gs", 403, "ObjectUnderActiveHold", "a hold"),
        ("gs", 400, "UserProjectMissing", "Requester Pays"),
        ("az", 409, "BlobImmutableDueToPolicy", "retention policy"),
        ("az", 412, "LeaseIdMissing", "has a lease"),
    ],
)
def test_the_check_of_writes_says_what_an_operator_must_change(server, scheme, status, code, reason):
    bucket = bucket_of(server, scheme)
    server.planned += [(200, "", True), (status, code, False)]
    with pytest.raises(Refused, match=reason):
        bucket.check_writes()
    bucket.check_writes()


def test_writes_carry_the_checksum_and_the_encryption(server):
    options = {"checksum": "sha256", "encryption": "aws:kms", "kms.key.id": "k", "addressing.style": "path"}
    bucket_of(server, options=options).swap("head", b"1", None)
    sent = server.last_headers
    assert base64.b64decode(sent["x-amz-checksum-sha256"]) == hashlib.sha256(b"1").digest()
    assert [sent[f"x-amz-server-side-encryption{each}"] for each in ("", "-aws-kms-key-id")] == ["aws:kms", "k"]


def test_a_virtual_host_has_the_buckets_name(server):
    bucket = bucket_of(server, options={"endpoint": "https://store.invalid:9000/", "addressing.style": "virtual"})
    url = obstore.sign(bucket._store, "GET", "head", timedelta(minutes=1))  # this sends nothing
    assert url.startswith("https://records.store.invalid:9000/p/head?")


@pytest.mark.parametrize("option", [("checksum", "md5"), ("kms.key.id", "k"), ("addressing.style", "virtual")])
def test_options_that_cannot_work_are_refused(server, option):
    with pytest.raises(LocationError, match=option[0]):
        bucket_of(server, options=[option])


def test_a_listing_without_order_is_refused(server):
    server.listed = [("b", 1), ("a", 1)]
    with pytest.raises(Refused, match="order of their names"):
        bucket_of(server).objects("")


@pytest.mark.parametrize(
    ("status", "code", "error"),
    [
        (403, "SignatureDoesNotMatch", Refused),
        (400, "ExpiredToken", Refused),
        (404, "NoSuchBucket", Refused),
        (400, "RequestTimeout", Unavailable),
    ],
)
def test_an_error_has_the_stores_code_and_none_of_its_text(server, status, code, error):
    server.planned.append((status, code))
    with pytest.raises(error, match=f"HTTP {status} {code}") as caught:
        bucket_of(server).get("head")
    assert caught.value.__context__ is None
    assert SECRET not in "".join(traceback.format_exception(caught.value))


def test_a_404_that_is_not_the_stores_does_not_pass_for_a_missing_object(server):
    server.planned.append((404, ""))
    with pytest.raises(Refused, match="HTTP 404"):
        bucket_of(server).get("head")


def test_azures_answers_inside_a_batch_of_deletions_are_understood(server):
    server.planned += [(404, ""), (403, "")]
    with pytest.raises(Refused, match=r"p/second: the store refuses the keys.*HTTP 403"):
        bucket_of(server, "az").delete(["first", "second"])


def test_keys_in_options_are_not_mixed_with_those_in_variables(server, monkeypatch):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "another-token")
    monkeypatch.setenv("AZURE_STORAGE_ACCOUNT_KEY", SECRET)
    with pytest.raises(Missing):
        bucket_of(server).get("head")
    assert "Credential=id/" in server.last_request
    assert "another-token" not in server.last_request
    options = {"endpoint": f"http://127.0.0.1:{server.server_port}", "account.name": "account", "sas.token": "sig=1"}
    with pytest.raises(Missing):
        open_bucket(BucketLocation("az://records", options)).get("head")
    assert "sig=1" in server.last_request
    assert "SharedKey" not in server.last_request


def test_a_key_with_a_line_break_is_refused_and_ends_no_process(server, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "id\n")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    monkeypatch.setenv("RUST_BACKTRACE", "0")
    endpoint = f"http://127.0.0.1:{server.server_port}"
    with pytest.raises(Refused, match="line break"):
        open_bucket(BucketLocation("s3://records", {"endpoint": endpoint, "metadata.endpoint": endpoint})).get("head")


def test_a_malformed_key_is_refused_without_being_shown(server):
    options = {"endpoint": f"http://127.0.0.1:{server.server_port}", "service.account.key": f'"{SECRET}"'}
    with pytest.raises(Refused, match="a key is malformed") as caught:
        open_bucket(BucketLocation("gs://records", options)).get("head")
    assert SECRET not in "".join(traceback.format_exception(caught.value))


def test_s3s_409_costs_no_upload(server):
    bucket = bucket_of(server)
    for upload in (lambda: bucket.put("a", b"1"), lambda: bucket.put_file("a", Digit(), 1)):
        server.objects.clear()
        server.planned.append((409, "OperationAborted", False))
        upload()
        assert bucket.get("a").data == b"1"


class Digit:
    def read(self, position, size):
        return memoryview(b"1")[position : position + size]


@pytest.mark.parametrize(
    ("status", "code"), [(403, "QuotaExceeded"), (400, "XMinioAdminBucketQuotaExceeded"), (507, "X")]
)
def test_a_full_store_is_told_from_wrong_keys(server, status, code):
    server.planned += [(status, code, False)] * 2
    with pytest.raises(Full, match="no room"):
        bucket_of(server).put("a", b"1")


def test_a_store_without_conditional_writes_is_named_as_such(server):
    server.planned += [(200, "", True), (501, "NotImplemented", False)]
    with pytest.raises(Refused, match=r"has no conditional writes.*HTTP 501"):
        bucket_of(server).swap("head", b"1", None)


@pytest.mark.skipif(sys.platform != "linux", reason="other systems keep their certificates elsewhere")
def test_missing_ca_certificates_are_not_taken_for_a_wrong_key(server, monkeypatch, tmp_path):
    (tmp_path / "none.pem").touch()
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "none.pem"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))
    with pytest.raises(Refused, match="ca-certificates"):
        bucket_of(server).get("head")
