"""The network through which a node reaches other nodes, with encryption and a login if their listeners require them."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, cast

from barnabas.client.errors import AuthenticationFailed
from barnabas.client.network.connection import (
    DEFAULT_CONNECT_TIMEOUT,
    CannotConnect,
    ClientConnection,
    ConnectionLost,
    connect,
)
from barnabas.client.network.login_network import LoginNetwork
from barnabas.client.network.traffic import Traffic
from barnabas.net.addresses import host_port_text
from barnabas.net.transport import Network
from barnabas.runtime.settings.endpoints import controller_listener_names, security_protocol
from barnabas.runtime.settings.settings import Settings, SettingsError

if TYPE_CHECKING:
    import trio

    from barnabas.client.authentication.sasl import Mechanism

_SETTINGS: Final = {
    "(security_protocol)": "(listener.security.protocol.map); its log says why",
    "security_protocol": "listener.security.protocol.map",
    "ssl_cafile": "ssl.truststore.location",
    "ssl_certfile": "ssl.keystore.location",
    "ssl_check_hostname=False": "an empty ssl.endpoint.identification.algorithm",
    "sasl_mechanism": "sasl.mechanism.controller.protocol or sasl.mechanism.inter.broker.protocol",
}
"""Maps the client arguments that appear in error messages to the corresponding node settings."""


class ChangeableLink(LoginNetwork):
    """The network to the listeners of this name. Its settings may change; open connections stay as they are."""

    def __init__(self, listener: str, settings: Settings, network: Network) -> None:
        """SettingsError if the settings for it cannot be used."""
        self._listener: Final = listener
        self._plain: Final = network
        self._without_login = network
        super().__init__(network, None)
        self.prepare(settings)()

    def prepare(self, settings: Settings) -> Callable[[], None]:
        """Check new settings. Returns a function that applies them."""
        without_login = _with_tls(self._plain, settings, self._listener, self._without_login)
        changed = _with_any_login(without_login, settings, self._listener)

        def take_over() -> None:
            self._below, self._without_login = changed, without_login
            self.credentials = changed.credentials if isinstance(changed, LoginNetwork) else None

        return take_over


def network_to(listener: str, settings: Settings, network: Network) -> Network:
    """For connections to the listeners of this name. SettingsError if the settings for them cannot be used."""
    return _with_any_login(_with_tls(network, settings, listener), settings, listener)


def _with_tls(network: Network, settings: Settings, listener: str, before: Network | None = None) -> Network:
    if not (security_protocol(settings, listener) or "").endswith("SSL"):
        return network
    from barnabas.runtime.tls import encrypted  # noqa: PLC0415 - saves 20 ms at start

    return encrypted(network, settings, listener, before)


def _with_any_login(network: Network, settings: Settings, listener: str) -> Network:
    has_login = (security_protocol(settings, listener) or "").startswith("SASL")
    return _with_login(network, settings, listener) if has_login else network


def _with_login(network: Network, settings: Settings, listener: str) -> Network:
    from barnabas.client.authentication.kerberos_login import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        KerberosLogin,
    )
    from barnabas.client.authentication.sasl import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        GSSAPI,
        Credentials,
        checked_extensions,
        extensions_in,
    )
    from barnabas.server.authentication.jaas_settings import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        required_jaas,
    )
    from barnabas.server.authentication.login import MECHANISMS  # noqa: PLC0415 - logins and TLS cost 50 ms at start
    from barnabas.server.authentication.oauthbearer import BEARER  # noqa: PLC0415 - logins and TLS cost 50 ms at start
    from barnabas.server.authentication.oauthbearer_settings import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        BearerSettings,
        own_token,
    )

    is_controllers = listener in controller_listener_names(settings)
    name = "sasl.mechanism.controller.protocol" if is_controllers else "sasl.mechanism.inter.broker.protocol"
    mechanism = settings.str(name)
    if mechanism not in MECHANISMS:
        text = f"{mechanism} is not one of {', '.join(MECHANISMS)}, with which this node can log in to others"
        raise SettingsError([f"{settings.place(name)}: {name}: {text}"])
    if mechanism == BEARER:
        own = BearerSettings(settings, listener)
        try:
            extensions = checked_extensions(extensions_in(own.options()))
        except ValueError as error:
            raise own.mistake("sasl.jaas.config", error) from None
        return LoginNetwork(network, Credentials(BEARER, token=own_token(settings, listener), extensions=extensions))
    jaas = required_jaas(settings, listener, mechanism)
    options = jaas.options
    if mechanism == GSSAPI:
        service = settings.of_listener(listener, "sasl.kerberos.service.name", GSSAPI)
        if service and options.get("serviceName", service) != service:
            raise jaas.mistake(f"serviceName is not {service}, the value of sasl.kerberos.service.name")
        kerberos = KerberosLogin.of_options(options, str(service or ""))
        return LoginNetwork(network, Credentials(GSSAPI, kerberos=kerberos))
    if "username" not in options or "password" not in options:
        raise jaas.mistake("needs a username and a password, with which this node logs in to others")
    user, password, by_token = options["username"], options["password"], options.get("tokenauth", "").lower() == "true"
    credentials = Credentials(cast("Mechanism", mechanism), user, password, is_delegation_token=by_token)
    return LoginNetwork(network, credentials)


NOT_A_NODE: Final = (
    "it refuses this node, whose user is not among the super.users there; its log has the user's name (refused a node)"
)
"""What CLUSTER_AUTHORIZATION_FAILED means between nodes."""


async def connect_node(
    network: Network,
    host: str,
    port: int,
    client_id: str,
    *,
    nursery: trio.Nursery,
    request_timeout: float,
    connect_timeout: float = DEFAULT_CONNECT_TIMEOUT,
    traffic: Traffic | None = None,
) -> ClientConnection:
    """Connect to another node, as `client.connection.connect` does. The reasons in errors name settings of nodes.

    A refused login or certificate is a CannotConnect too, because its operator can fix it while both nodes run.
    """
    try:
        return await connect(
            network,
            host,
            port,
            client_id,
            nursery=nursery,
            request_timeout=request_timeout,
            connect_timeout=connect_timeout,
            traffic=traffic,
        )
    except AuthenticationFailed as error:
        address = host_port_text(host, port)
        raise CannotConnect(address, _for_nodes(str(error).removeprefix(f"{address}: "))) from None
    except ConnectionLost as error:
        raise type(error)(error.address, _for_nodes(error.why)) from None


def _for_nodes(reason: str) -> str:
    for argument, setting in _SETTINGS.items():
        reason = reason.replace(argument, setting)
    return reason
