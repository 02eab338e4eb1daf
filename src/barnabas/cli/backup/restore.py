"""`barnabas backup restore`."""

from __future__ import annotations

import ssl
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from barnabas.cli.arguments.confirmation import confirm, will_ask
from barnabas.cli.arguments.options import AsJson, parse_pairs
from barnabas.cli.backup.options import Url, named_store
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.operating import operate
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.tier.buckets import BucketOptions
from barnabas.client.admin import Admin
from barnabas.local.errors import CertificateError
from barnabas.net.addresses import parse_host_port
from barnabas.operations.events import Report
from barnabas.operations.past_times import parse_past_time
from barnabas.operations.wording import counted

if TYPE_CHECKING:
    from barnabas.backup.restoring.restore import Restored

_ALL_ADDRESSES = ("", "0.0.0.0", "::")


def restore(
    url: Url,
    topics: Annotated[
        list[str] | None,
        typer.Option("--topics", metavar="TOPIC[=NEW_NAME]", help="Only these topics, with commas. Can be repeated."),
    ] = None,
    at: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="The newest point before this time, such as 09:00 (UTC) or '2 hours ago'."),
    ] = None,
    point: Annotated[int | None, typer.Option(metavar="NUMBER", help="This point of `backup list`.")] = None,
    skip_existing: Annotated[
        bool, typer.Option("--skip-existing", help="Leave out the topics that this cluster has.")
    ] = False,
    with_acls: Annotated[
        bool, typer.Option("--with-acls", help="Add the backup's ACLs and quotas, even to a cluster that is in use.")
    ] = False,
    with_users: Annotated[
        bool, typer.Option("--with-users", help="Add the backup's missing users, even to a cluster that is in use.")
    ] = False,
    replication_factor: Annotated[
        int | None,
        typer.Option(min=1, max=32767, metavar="NUMBER", help="Replicas of each partition. Default: as before."),
    ] = None,
    config: Annotated[
        list[str] | None, typer.Option("--set", metavar="NAME=VALUE", help="Give the topics another setting.")
    ] = None,
    listen: Annotated[
        str | None,
        typer.Option(metavar="[HOST]:PORT", help="Where this command serves the records. Default: any free port."),
    ] = None,
    advertise: Annotated[
        str | None, typer.Option(metavar="HOST:PORT", help="Where the brokers reach that port, as behind NAT.")
    ] = None,
    bucket_option: BucketOptions = None,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show the plan, and change nothing.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do not ask, even if the restore is inexact.")] = False,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Bring a backup into this cluster: records with their offsets, settings, groups, users, ACLs and quotas.

    A cluster that is in use only gets the topics that it lacks. The brokers connect to this command to fetch the
    records. If it is interrupted, run it again.
    """
    from barnabas.backup.restoring import listener, plan, planning  # noqa: PLC0415 - they load Connect and streams
    from barnabas.backup.restoring import restore as restoring  # noqa: PLC0415 - the same
    from barnabas.cli.backup.restore_view import show_inexact, show_plan, show_restored  # noqa: PLC0415 - the same

    if at is not None and point is not None:
        raise UsageError("give either --at or --point")
    if (with_acls or with_users) and topics:
        raise UsageError(f"give either --topics or {'--with-acls' if with_acls else '--with-users'}")
    wanted = plan.Wanted(
        topics=_names(topics or []),
        at_ms=None if at is None else parse_past_time(at, "--at", time.time_ns() // 1_000_000),
        point=point,
        replication_factor=replication_factor,
        settings=parse_pairs(config, "--set"),
        skip_existing=skip_existing,
        with_acls=with_acls,
        with_users=with_users,
    )
    (host, port), advertised = _address(listen, "--listen") or ("", 0), _address(advertise, "--advertise")
    if advertised is not None and advertised[0] in _ALL_ADDRESSES:
        raise UsageError("--advertise needs a host that the brokers can reach")
    store = named_store(url, bucket_option)
    planned = with_admin(access, lambda admin: planning.plan_restore(admin, store, wanted))
    if not as_json:
        show_plan(planned)
    show_inexact(planned)
    if dry_run or planned.refusals:
        show_restored(planned, None, as_json=as_json)
        return
    count = sum(topic.is_restored for topic in planned.topics)
    if planned.inexact and not (yes or will_ask(yes=yes)):
        raise CommandError("nothing was changed. Accept an inexact restore with --yes, or choose another --point")
    harm = "It is inexact." if planned.inexact else "Topics that have records stay as they are."
    confirm(access, f"Restore {counted(count, 'topic')}", harm, yes=yes)

    async def work(admin: Admin, report: Report) -> Restored:
        brokers = [(node.host, node.port) for node in (await admin.cluster.refresh()).nodes.values()]
        own = await listener.address_towards(brokers) if host in _ALL_ADDRESSES else host
        endpoint = listener.Endpoint(
            listen=(host or own, port),
            advertised=advertised or (own, 0),
            is_encrypted=access.security.get("security_protocol", "").endswith("SSL"),
            certify=_certify,
        )
        try:
            return await restoring.restore(admin, store, planned, endpoint, report)
        except restoring.Unreachable as error:
            raise CommandError(
                f"{error}. Run the command on a broker's host, or choose a port that the firewall lets through with "
                "--listen :PORT. Behind NAT or outside the brokers' containers, also give --advertise HOST:PORT"
            ) from None

    show_restored(planned, operate(access, work, "restoring"), as_json=as_json)


def _names(options: list[str]) -> dict[str, str]:
    names: dict[str, str] = {}
    for text in (part.strip() for option in options for part in option.split(",")):
        old, equals, new = text.partition("=")
        if not old or (equals and not new) or old in names:
            raise UsageError(f"--topics {text!r}: name each topic once, as TOPIC or TOPIC=NEW_NAME")
        names[old] = new or old
    return names


def _address(text: str | None, option: str) -> tuple[str, int] | None:
    try:
        return None if text is None else parse_host_port(text)
    except ValueError as error:
        raise UsageError(f"{option} {error}") from None


def _certify(host: str) -> tuple[ssl.SSLContext, str]:
    """A certificate from a CA that exists only for this restore. The brokers get the CA over the admin's connection."""
    try:
        from barnabas.local.secure.certificates import Authority  # noqa: PLC0415 - needs the extra `security`
    except CertificateError as error:
        raise CommandError(f"a restore encrypts the records that it sends to the brokers, and {error}") from None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with tempfile.TemporaryDirectory(prefix="barnabas-restore-") as directory:
        authority, file = Authority.create(Path(directory)), Path(directory, "listener.pem")
        file.write_text(authority.issue_for_service([host]))
        context.load_cert_chain(file)
        return context, authority.file.read_text()
