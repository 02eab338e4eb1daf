"""`barnabas secure init` and `barnabas secure renew`: files for a cluster in which everything is encrypted."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say

app = noun("Certificates, settings and a first user for an encrypted cluster.")

_Directory = Annotated[Path, typer.Option("--dir", metavar="DIR", help="The directory with the authority.")]
_DEFAULT = Path("secure")


@app.command()
def init(
    hosts: Annotated[
        list[str],
        typer.Argument(metavar="HOST...", help="The hosts of the cluster, ideally three.", show_default=False),
    ],
    directory: _Directory = _DEFAULT,
    user: Annotated[str, typer.Option(metavar="NAME", help="The first user, who may do everything.")] = "admin",
    config_dir: Annotated[
        str, typer.Option(metavar="DIR", help="The directory for these files on the hosts.")
    ] = "/etc/barnabas",
    data_dir: Annotated[
        str, typer.Option(metavar="DIR", help="The data directory on the hosts.")
    ] = "/var/lib/barnabas",
    as_json: AsJson = False,
) -> None:
    """Create a certificate authority, certificates, and all files for a new cluster. Prints the next steps."""
    from barnabas.cli.secure.hosts import make_files, parse_hosts  # noqa: PLC0415 - needs the extra `security`

    nodes = parse_hosts(hosts)
    make_files(directory, nodes, user, config_directory=config_dir, data_directory=data_dir)
    client = directory / "client.properties"
    if as_json:
        folders = {node.address(): str(directory / node.folder) for node in nodes}
        show_json(
            {"user": user, "client": str(client), "authority": str(directory / "authority.pem"), "hosts": folders}
        )
        return
    say(f"{directory} has a folder for each host, and {client.name} for the user {user}. Next:")
    say("1. Copy each folder to its host:")
    for node in nodes:
        host = f"[{node.name}]" if ":" in node.name else node.name
        say(f"     scp {directory / node.folder}/* {host}:{config_dir}/")
    names = {node.name for node in nodes}
    if len(names) < len(nodes):
        say("   Nodes on the same host need directories of their own: change the paths in their server.properties.")
    say("2. On each host, as the user who runs the node:")
    say(f"     barnabas format --config {config_dir}/server.properties")
    say(f"     barnabas server --config {config_dir}/server.properties")
    say("3. Here:")
    say(f"     barnabas doctor --command-config {client}")
    if len(names) == 2:
        say("If one of two hosts is lost, the cluster stops. With three it goes on.")
    say(f"Keep {directory / 'authority.key'} secret: anyone who has it can add nodes to the cluster.")


@app.command("renew")
def renew_certificates(
    hosts: Annotated[list[str], typer.Argument(metavar="HOST...", help="The hosts.", show_default=False)],
    directory: _Directory = _DEFAULT,
    as_json: AsJson = False,
) -> None:
    """Make new certificates for hosts. Nodes use a new file at once, without a restart."""
    from barnabas.cli.secure.hosts import parse_hosts, renew  # noqa: PLC0415 - needs the extra `security`

    files = {host.name: str(renew(directory, host)) for host in parse_hosts(hosts)}
    if as_json:
        show_json(files)
    for host, file in () if as_json else files.items():
        say(f"{file} is new: copy it to {host}, in place of the old one")
