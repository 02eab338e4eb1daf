"""`barnabas operator`: run the Kubernetes operator, or print what installs it."""

from __future__ import annotations

import os
import re
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Final

import typer

from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.help.plain import PlainCommand, PlainGroup
from barnabas.installation import install_command

_IMAGE: Final = "barnabas:latest"
_LEASE_SECONDS: Final = 15
_DNS_DOMAIN: Final = "cluster.local"
_DNS_VARIABLE: Final = "KUBERNETES_SERVICE_DNS_DOMAIN"
_LABEL: Final = r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"

app = typer.Typer(cls=PlainGroup, invoke_without_command=True, add_completion=False, rich_markup_mode=None)

Watched = Annotated[
    list[str] | None,
    typer.Option(metavar="NAMESPACE", help="Work in this namespace. Repeat it for several.", show_default="all"),
]
DnsDomain = Annotated[
    str | None, typer.Option(metavar="NAME", help="The DNS domain of the Kubernetes cluster.", show_default=_DNS_DOMAIN)
]


@app.callback()
def operator(
    context: typer.Context,
    image: Annotated[str, typer.Option(metavar="NAME", help="The image for resources that name none.")] = _IMAGE,
    watch: Watched = None,
    namespace: Annotated[
        str | None, typer.Option(metavar="NAME", help="The namespace of the lease.", show_default="the account's")
    ] = None,
    kubeconfig: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="The kubeconfig file.", show_default="$KUBECONFIG, or the pod's account"),
    ] = None,
    http: Annotated[str | None, typer.Option(metavar="HOST:PORT", help="Serve health and metrics here.")] = None,
    lease_seconds: Annotated[
        int, typer.Option(metavar="SECONDS", min=2, max=3600, help="How long a standby waits for a silent operator.")
    ] = _LEASE_SECONDS,
    dns_domain: DnsDomain = None,
) -> None:
    """Run the Kubernetes operator, until SIGTERM or Ctrl-C.

    It keeps clusters, topics, users, connectors and mirror links as their resources describe them.
    """
    if context.invoked_subcommand is not None:
        if watch or namespace or kubeconfig or http or dns_domain or (image, lease_seconds) != (_IMAGE, _LEASE_SECONDS):
            raise UsageError(f"put the options after `{context.invoked_subcommand}`")
        return
    dns_domain = dns_domain or os.environ.get(_DNS_VARIABLE) or _DNS_DOMAIN
    _check(image, dns_domain, namespace, *(watch or ()))
    from barnabas.kube.program import RECONCILERS  # noqa: PLC0415 - needs the extra `operator`
    from barnabas.kube.runtime.process import Options, run  # noqa: PLC0415 - needs the extra `operator`

    raise typer.Exit(
        run(RECONCILERS, Options(image, kubeconfig, namespace, watch or (), http, lease_seconds, dns_domain))
    )


@app.command(cls=PlainCommand)
def manifests(
    image: Annotated[str, typer.Option(metavar="NAME", help="The image of the operator and of its pods.")] = _IMAGE,
    watch: Watched = None,
    namespace: Annotated[str, typer.Option(metavar="NAME", help="The operator's namespace.")] = "barnabas-operator",
    standbys: Annotated[int, typer.Option(metavar="NUMBER", min=0, help="More operators, ready to take over.")] = 0,
    dns_domain: DnsDomain = None,
) -> None:
    """Print all that installs the operator, for `kubectl apply -f -`."""
    _check(image, dns_domain, namespace, *(watch or ()))
    from barnabas.kube.manifests.installation import as_yaml, installation  # noqa: PLC0415 - needs the extra `operator`
    from barnabas.kube.program import RECONCILERS  # noqa: PLC0415 - needs the extra `operator`

    objects = installation(
        RECONCILERS, image=image, namespace=namespace, watched=watch or (), replicas=1 + standbys, dns_domain=dns_domain
    )
    typer.echo(as_yaml(objects), nl=False)


def _check(image: str, dns_domain: str | None, *namespaces: str | None) -> None:
    if not re.fullmatch(r"\S+", image):
        raise UsageError(f"{image!r} is not the name of an image")
    if dns_domain is not None and not all(re.fullmatch(_LABEL, each) for each in dns_domain.split(".")):
        raise UsageError(f"{dns_domain!r} is not a DNS domain")
    for name in namespaces:
        if name is not None and not re.fullmatch(_LABEL, name):
            raise UsageError(f"{name!r} is not the name of a namespace")
    if not all(map(find_spec, ("lightkube", "cryptography"))):
        raise CommandError(f"the operator needs an extra: {install_command('operator')}")
