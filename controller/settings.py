"""The controller's configuration from a node's settings."""

from __future__ import annotations

from barnabas import system
from barnabas.controller.config import BalancerConfig, ControllerConfig, TokenConfig
from barnabas.runtime.settings.settings import Settings
from barnabas.server.authorization.setup import authorizer
from barnabas.server.configs.node_configs import fixed_settings
from barnabas.server.settings.static_configs import static_configs


def controller_config(settings: Settings, cluster_id: str) -> ControllerConfig:
    """The configuration of a controller with these settings."""
    return ControllerConfig(
        node_id=settings.int("node.id"),
        cluster_id=cluster_id,
        num_partitions=settings.int("num.partitions"),
        default_replication_factor=settings.chosen_int("default.replication.factor"),
        kafka_defaults=settings.kafka_defaults,
        folders_ignore_case=system.FOLDERS_IGNORE_CASE,
        delete_topic_enable=settings.bool("delete.topic.enable"),
        session_timeout=settings.seconds("broker.session.timeout.ms"),
        believes_witnesses=not settings.is_set("broker.session.timeout.ms"),
        reconnect_grace=settings.seconds("barnabas.broker.reconnect.grace.ms"),
        leader_rebalance_enable=settings.bool("auto.leader.rebalance.enable"),
        leader_imbalance_check_interval=settings.seconds("leader.imbalance.check.interval.seconds"),
        balancer=_balancer_config(settings),
        tokens=_token_config(settings),
        checks_acls=authorizer(settings) is not None,
        fixed_settings=fixed_settings(),
        static_configs=static_configs(settings),
    )


def _token_config(settings: Settings) -> TokenConfig | None:
    secret = settings.optional_str("delegation.token.secret.key")
    if secret is None:
        return None
    return TokenConfig(
        secret=secret,
        max_lifetime_ms=settings.int("delegation.token.max.lifetime.ms"),
        expiry_time_ms=settings.int("delegation.token.expiry.time.ms"),
        check_interval=settings.seconds("delegation.token.expiry.check.interval.ms"),
    )


def _balancer_config(settings: Settings) -> BalancerConfig | None:
    config = BalancerConfig(
        broker_absent=settings.seconds("barnabas.balancer.broker.absent.ms"),
        moves_at_once=settings.int("barnabas.balancer.concurrent.moves"),
        rate=settings.int("barnabas.balancer.throttled.rate"),
        interval=settings.seconds("barnabas.balancer.interval.ms"),
        cancelled_pause=settings.seconds("barnabas.balancer.cancelled.pause.ms"),
    )
    return config if settings.bool("barnabas.balancer.enable") else None
