"""The connection to a real API server.

lightkube finds the server, and sets up TLS and the login. Its client is not used: its watches wait with asyncio, ask
for no bookmarks, and do not tell a cache when to list again.
"""

import os
import re
import ssl
from collections.abc import AsyncIterator, Callable, Generator, Iterator
from contextlib import aclosing, asynccontextmanager, contextmanager, nullcontext
from pathlib import Path
from typing import Any, Final, cast
from urllib.parse import quote

import httpx2
import msgspec
import trio
import yaml
from lightkube import ConfigError, KubeConfig, SingleConfig
from lightkube.config.client_adapter import user_auth, verify_cluster
from lightkube.config.models import User

import barnabas
from barnabas.kube.api.errors import NotFound, Unreachable
from barnabas.kube.api.objects import LEASE, OPERATOR, Object
from barnabas.kube.api.transport import Request, Response
from barnabas.runtime.failure import NodeFailure

_AT_ONCE: Final = 8
_NOT_IN_YAML: Final = re.compile(r"[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")
_METHODS: Final = {"create": "POST", "update": "PUT", "patch": "PATCH", "apply": "PATCH", "delete": "DELETE"}
_CONTENT_TYPES: Final = {"patch": "application/merge-patch+json", "apply": "application/apply-patch+yaml"}


class HttpTransport:
    def __init__(self, http: httpx2.AsyncClient, namespace: str) -> None:
        self._http = http
        self._turns = trio.CapacityLimiter(_AT_ONCE)
        self.namespace: Final = namespace
        """The namespace of the service account, or of the kubeconfig's context."""

    async def send(self, request: Request) -> Response:
        # The lease must not lapse behind a thousand other requests.
        async with nullcontext() if request.type == LEASE else self._turns:
            with _reaching():
                return _response(await self._http.send(self._build(request)))

    async def stream(self, request: Request, receive: Callable[[Object], None]) -> Response:
        with _reaching():
            async with aclosing(await self._http.send(self._build(request), stream=True)) as response:
                if not response.is_success:
                    await response.aread()
                    return _response(response)
                rest = b""
                # `aiter_lines` would also split at Unicode's line breaks, which JSON allows inside a string.
                async with aclosing(cast(Any, response.aiter_bytes())) as chunks:
                    async for chunk in chunks:
                        *lines, rest = (rest + chunk).split(b"\n")
                        for line in filter(None, lines):
                            receive(msgspec.json.decode(line, type=dict))
        return Response(response.status_code, {})

    def _build(self, request: Request) -> httpx2.Request:
        return self._http.build_request(
            _METHODS.get(request.verb, "GET"),
            _path(request),
            params=dict(request.query),
            content=None if request.body is None else _encoded(request.body),
            headers={"Content-Type": _CONTENT_TYPES.get(request.verb, "application/json")},
        )


@asynccontextmanager
async def connect(kubeconfig: Path | str | None = None) -> AsyncIterator[HttpTransport]:
    """Use this file, or else that of $KUBECONFIG, or else the pod's service account. Raises `NodeFailure`."""
    try:
        config = _configuration(kubeconfig or os.environ.get("KUBECONFIG"))
        user = config.user or User()
        if user.exec is not None:
            raise ConfigError("its user runs a credential plugin (exec); use a token or a client certificate")
        tls = verify_cluster(config.cluster, user, config.abs_file)
        # Python 3.13 demands extensions that kubectl does not, and that the CAs of older EKS clusters lack.
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        http = httpx2.AsyncClient(
            base_url=config.cluster.server,
            verify=tls,
            auth=_TokenFile(Path(config.abs_file(user.token_file))) if user.token_file else user_auth(user),
            headers={"Accept": "application/json", "User-Agent": f"{OPERATOR}/{barnabas.__version__}"},
            timeout=httpx2.Timeout(None, connect=10),
            limits=httpx2.Limits(max_connections=None, max_keepalive_connections=None),
            trust_env=False,
        )
    except (yaml.YAMLError, AttributeError, KeyError, TypeError) as error:  # their texts may quote a token
        raise NodeFailure("cannot use the kubeconfig: it is not valid; try `kubectl config view` on it") from error
    except (ConfigError, OSError, ValueError, httpx2.InvalidURL) as error:
        raise NodeFailure(f"cannot use the kubeconfig: {error}") from error
    async with http:
        yield HttpTransport(http, config.namespace)


def _configuration(kubeconfig: Path | str | None) -> SingleConfig:
    # ~/.kube/config is no default: its current context may be any cluster.
    if not kubeconfig and "KUBERNETES_SERVICE_HOST" not in os.environ:
        raise NodeFailure("outside a pod, the operator needs --kubeconfig; `barnabas operator manifests` installs it")
    config = (KubeConfig.from_file(kubeconfig) if kubeconfig else KubeConfig.from_service_account()).get()
    assert config is not None
    return config


class _TokenFile(httpx2.Auth):
    """Reads the token for each request. The server may accept a replaced one for a year, but reports each use."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def auth_flow(self, request: httpx2.Request) -> Generator[httpx2.Request, httpx2.Response, None]:
        request.headers["Authorization"] = f"Bearer {self._path.read_text().strip()}"
        yield request


def _path(request: Request) -> str:
    type = request.type
    parts = ["namespaces", request.namespace] if type.namespaced and request.namespace is not None else []
    parts.append(type.plural)
    if request.verb not in ("create", "list", "watch"):
        parts += [request.name or "", *filter(None, [request.subresource])]
    # Names come from users' resources, and must not lead to another path.
    if wrong := [part for part in parts if part in ("", ".", "..") or "/" in part]:
        raise NotFound(404, f"cannot {request}: {wrong[0]!r} is not a name")
    return "/".join(["/apis" if type.group else "/api", type.api_version, *map(quote, parts)])


def _encoded(body: Object) -> str:
    """The server reads an applied object as YAML, which refuses or changes some characters that JSON leaves bare."""
    return _NOT_IN_YAML.sub(lambda match: f"\\u{ord(match[0]):04x}", msgspec.json.encode(body).decode())


def _response(response: httpx2.Response) -> Response:
    try:
        body = msgspec.json.decode(response.content, type=dict)
    except msgspec.DecodeError:
        if response.is_success:
            raise
        body = {"message": response.text[:200].strip()}
    pause = response.headers.get("Retry-After", "")
    return Response(response.status_code, body, int(pause) if pause.isdecimal() else None)


@contextmanager
def _reaching() -> Iterator[None]:
    try:
        yield
    except (httpx2.HTTPError, OSError, msgspec.DecodeError) as error:
        reason = str(error) or repr(error.__cause__ or error)
        raise Unreachable(f"no usable answer from the API server: {reason}") from error
