"""The sink logs in to clouds with the connector's keys, and with the worker's only if it is told to."""

import hashlib
import hmac
import json
import re
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qs, parse_qsl, quote, urlsplit

import pytest

from barnabas.connect import ConnectError, FatalError, RetriableError, SettingError
from barnabas.connect.runtime.allowed_paths import EVERYWHERE
from barnabas.connect.runtime.plan import Reading
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.settings import WorkerSettings
from tests.support.connect.iceberg_mirrors import commit

ARN = "arn:aws:s3tables:eu-north-1:123456789012:bucket/my lake"
GLUE = {"rest.sigv4-enabled": "true", "rest.signing-name": "s3tables", "client.region": "eu-north-1", "token": ""}
KEYS = {"rest.access-key-id": "own", "rest.secret-access-key": "own secret", "rest.session-token": "own token"}
IN_AZURE = "abfss://lake@shop.dfs.core.windows.net/a"


def catalog(settings):
    return {f"iceberg.catalog.{name}": value for name, value in settings.items()}


def settings_of(lake, settings, more=()):
    from barnabas.connect.connectors.iceberg.settings import IcebergSettings

    return IcebergSettings.parse(lake.config | catalog(settings) | dict(more))


@pytest.fixture(autouse=True)
def worker_with_an_identity(monkeypatch, tmp_path):
    variables = {"AWS_ACCESS_KEY_ID": "worker", "AWS_SECRET_ACCESS_KEY": "worker secret"}
    variables |= {"AWS_SESSION_TOKEN": "worker token", "AWS_EC2_METADATA_DISABLED": "true"}
    variables |= dict.fromkeys(("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"), str(tmp_path / "none"))
    for name, value in variables.items():
        monkeypatch.setenv(name, value)


def signed_by(name, service="s3tables"):
    """Checks SigV4 as AWS describes it, from the bytes that have arrived, and without botocore."""

    def admits(request, body):
        pattern = rf"AWS4-HMAC-SHA256 Credential={name}/(\S+), SignedHeaders=(\S+), Signature=(\w+)"
        if not (found := re.fullmatch(pattern, request.headers.get("Authorization", ""))):
            return False
        url, stamp, names = urlsplit(request.path), request.headers["X-Amz-Date"], found[2].split(";")
        query = sorted(f"{quote(key, safe='')}={quote(value, safe='')}" for key, value in parse_qsl(url.query))
        headers = "".join(f"{it}:{request.headers[it]}\n" for it in names)
        parts = request.command, quote(url.path), "&".join(query), headers, found[2], hashlib.sha256(body).hexdigest()
        scope, key = (stamp[:8], "eu-north-1", service, "aws4_request"), f"AWS4{name} secret".encode()
        text = "\n".join(
            ("AWS4-HMAC-SHA256", stamp, "/".join(scope), hashlib.sha256("\n".join(parts).encode()).hexdigest())
        )
        for step in (*scope, text):
            key = hmac.digest(key, step.encode(), "sha256")
        has_token = request.headers["X-Amz-Security-Token"] == f"{name} token"
        return key.hex() == found[3] and has_token and {"host", "x-amz-date", "x-amz-security-token"} <= set(names)

    return admits


@pytest.mark.long
@pytest.mark.parametrize(
    ("login", "name"),
    [
        (KEYS, "own"),
        (KEYS | {"use-worker-identity": "true"}, "own"),
        ({name.replace("rest", "s3"): value for name, value in KEYS.items()}, "own"),
        ({"use-worker-identity": "true"}, "worker"),
    ],
)
def test_each_request_is_signed(lake, sinks, login, name, monkeypatch):
    if name == "own":
        monkeypatch.setenv("AWS_PROFILE", "one that a session would miss")
    with sinks.rest_catalog(lake.catalog, {"prefix": quote(ARN, safe="")}, signed_by(name)) as rest:
        config = rest | catalog(GLUE | login | {"warehouse": ARN})
        with lake.driver(config) as driver:
            commit(driver, *sinks.numbered(0, 2))
        wrong = catalog(KEYS | {"rest.secret-access-key": "wrong"})
        with pytest.raises(ConnectError, match="refuses"), lake.driver(config | wrong) as driver:
            commit(driver, *sinks.numbered(2, 3))
    assert lake.numbers() == [0, 1]


@pytest.mark.long
def test_glue_is_told_where_a_table_lies_and_no_other_server_gets_a_signature(lake, sinks):
    seen = []

    def notes(request, body):
        seen.append((request.headers["Authorization"], request.headers["X-Amz-Security-Token"], body))
        return True

    with sinks.rest_catalog(lake.catalog, admits=notes) as other:
        moved = {"uri": other["iceberg.catalog.uri"]}
        with sinks.rest_catalog(lake.catalog, moved, signed_by("own", "glue")) as rest:
            own = GLUE | KEYS | {"rest.signing-name": "glue", "base-location": "s3://bucket/lake/"}
            with lake.driver(rest | catalog(own)) as driver:
                commit(driver, *sinks.numbered(0, 1))
    assert not any("AWS4" in str(authorization) or token for authorization, token, _ in seen)
    assert "s3://bucket/lake/shop/orders" in [json.loads(it[2] or "{}").get("location") for it in seen]


@pytest.fixture
def opened(monkeypatch):
    """The options with which Arrow's stores would have been opened."""
    from barnabas.connect.connectors.iceberg import stores

    calls = []
    for name in ("S3FileSystem", "GcsFileSystem", "AzureFileSystem"):
        monkeypatch.setattr(f"pyarrow.fs.{name}", lambda *_, **options: calls.append(options))
    yield calls
    stores._gcs.cache_clear()
    stores._azure.cache_clear()


def files_of(lake, settings, from_catalog=()):
    from barnabas.connect.connectors.iceberg.stores import ACCESS, GuardedFiles

    own = settings_of(lake, settings)
    return GuardedFiles(own.properties() | dict(from_catalog) | {ACCESS: own.access(None)})


@pytest.mark.parametrize(
    ("location", "settings", "said"),
    [
        ("s3://bucket/a", {"s3.region": "us-east-1"}, "no keys for S3"),
        ("s3://bucket/a", {"s3.access-key-id": "a", "s3.secret-access-key": "b"}, "no region"),
        ("gs://bucket/a", {}, "no keys for GCS"),
        (IN_AZURE, {}, "no keys for Azure"),
        (IN_AZURE, {"adls.account-name": "other", "adls.sas-token": "sig=a"}, "no keys for Azure"),
        ("abfss://lake@shop.example/a", {"use-worker-identity": "true"}, "not of the form"),
        ("hdfs://127.0.0.1/a", {}, "not in hdfs"),
    ],
)
def test_a_store_is_used_only_as_configured(lake, opened, location, settings, said):
    with pytest.raises((FatalError, SettingError), match=said):
        files_of(lake, settings).new_input(location)
    with pytest.raises(SettingError, match=said):
        settings_of(lake, settings | {"warehouse": location})
    assert not opened


def test_a_catalog_may_give_keys_but_no_address_for_tokens(lake, opened):
    given = {"gcs.oauth2.token": "vended", "adls.sas-token.shop.dfs.core.windows.net": "sig=a"}
    given |= dict.fromkeys(("gcs.service.host", "adls.blob-storage-authority", "s3.endpoint"), "http://127.0.0.1:9")
    files = files_of(lake, {"use-worker-identity": "true", "s3.region": "eu-north-1"}, given)
    for location in ("gs://bucket/a", IN_AZURE, "s3://bucket/a"):
        files.new_input(location)
    assert (opened[0]["access_token"], opened[1]["sas_token"], opened[2]["access_key"]) == ("vended", "?sig=a", None)
    assert "127.0.0.1" not in str(opened)


def test_a_store_with_an_endpoint_needs_no_region(lake):
    assert files_of(lake, {"s3.endpoint": "http://127.0.0.1:9"}).properties["s3.region"] == "us-east-1"


@pytest.mark.parametrize(("lends", "uses"), [("false", "true"), ("true", "true"), ("false", "false")])
def test_the_worker_must_lend_its_identity(lake, lends, uses):
    config = lake.config | catalog({"use-worker-identity": uses}) | {"connector.class": "IcebergSink", "topics": "t"}
    worker = WorkerSettings.parse({"bootstrap.servers": "127.0.0.1:9", "barnabas.connect.lend.cloud.login": lends})
    problems = [
        (it.name, it.problem[:9]) for it in Reading(config, worker, Plugins(), EVERYWHERE, trusted=False).problems
    ]
    assert problems == ([] if lends == uses else [("iceberg.catalog.use-worker-identity", "remove it")])


REST = {"type": "rest", "uri": "http://127.0.0.1:9"}


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        (REST | GLUE, "rest.access-key-id"),
        (REST | GLUE | {"rest.access-key-id": "a", "use-worker-identity": "true"}, "rest.access-key-id"),
        (REST | GLUE | KEYS | {"client.region": ""}, "rest.signing-region"),
        (REST | GLUE | KEYS | {"token": "a"}, "rest.sigv4-enabled"),
        (REST | GLUE | KEYS | {"rest.signing-name": "glue"}, "base-location"),
        (REST | KEYS, "rest.sigv4-enabled"),
        (REST | {"base-location": "/tmp"}, "base-location"),
        ({"gcs.credentials-key": "{}"}, "gcs.credentials-key"),
        ({"adls.account-key": "a"}, "adls.account-name"),
        ({"adls.endpoint": "127.0.0.1"}, "adls.endpoint"),
        ({"io-impl": "org.apache.iceberg.gcp.gcs.GCSFileIO"}, "warehouse"),
    ],
)
def test_a_wrong_setting_is_refused_by_name(lake, settings, name):
    with pytest.raises(SettingError) as caught:
        settings_of(lake, settings)
    assert caught.value.name == f"iceberg.catalog.{name}"


@contextmanager
def googles_tokens(statuses):
    """Yields a service account's key, and the list of the claims that were signed with it."""
    import jwt
    from cryptography.hazmat.primitives import serialization as forms
    from cryptography.hazmat.primitives.asymmetric import rsa

    from tests.support.security.token_issuer import bound

    key, claims = rsa.generate_private_key(65537, 2048), []
    public = bound(key.public_key(), "RS256")

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            [assertion] = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())["assertion"]
            claims.append(jwt.decode(assertion, public, ["RS256"], {"verify_iat": False}, audience=address))
            self.send_response(status := statuses.pop(0))
            self.end_headers()
            self.wfile.write(
                json.dumps({"access_token": f"t{len(claims)}", "expires_in": 3600} if status == 200 else {}).encode()
            )

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        address = f"http://127.0.0.1:{server.server_port}/token"
        pem = key.private_bytes(forms.Encoding.PEM, forms.PrivateFormat.PKCS8, forms.NoEncryption()).decode()
        (thread := threading.Thread(target=server.serve_forever, args=(0.01,))).start()
        try:
            yield json.dumps({"client_email": "lake@example.com", "private_key": pem, "token_uri": address}), claims
        finally:
            server.shutdown()
            thread.join()


def test_a_service_account_renews_its_token_in_time(lake, opened, monkeypatch):
    import time

    with googles_tokens([200, 503, 400, 200]) as (key, claims):
        files, later = files_of(lake, {"gcs.credentials-key": key}), time.time() + 3000
        files.new_input("gs://bucket/a")
        files.new_input("gs://bucket/b")
        monkeypatch.setattr(time, "time", lambda: later)
        for error, said in (RetriableError, "for now"), (ConnectError, "refuses the key of lake@example.com"):
            with pytest.raises(error, match=said):
                files.new_input("gs://bucket/a")
        files.new_input("gs://bucket/a")
    assert [it["access_token"] for it in opened] == ["t1", "t4"]
    assert claims[0]["iss"] == "lake@example.com"


@pytest.mark.long
@pytest.mark.parametrize("store", ["gcs", "azure"])
def test_a_store_that_refuses_is_no_outage(lake, sinks, store):
    seen = []

    def refuses(request, _):
        seen.append(f"{request.path} {request.headers['Authorization']}")

    with googles_tokens([200]) as (key, _), sinks.rest_catalog(None, admits=refuses) as server:
        address = server["iceberg.catalog.uri"]
        own = {"warehouse": "gs://lake", "gcs.credentials-key": key, "gcs.service.host": address}
        if store == "azure":
            own = {
                "warehouse": IN_AZURE,
                "adls.account-name": "shop",
                "adls.sas-token": "sig=t1",
                "adls.endpoint": address,
            }
        with pytest.raises(ConnectError) as caught, lake.driver(catalog(own)) as driver:
            commit(driver, *sinks.numbered(0, 1))
    assert not isinstance(caught.value, RetriableError)
    assert "sig=t1" not in str(caught.value)
    assert all("Bearer t1" in it or "sig=t1" in it for it in seen or [""])
