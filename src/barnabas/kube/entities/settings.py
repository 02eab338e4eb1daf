"""The field `config` of a spec, and the properties file that it becomes. Pure."""

import re
from collections.abc import Mapping
from typing import TypeAlias

from barnabas.kube.runtime.kinds import Refused

Config: TypeAlias = dict[str, str | int | float | bool]


def texts_of(config: Config) -> dict[str, str]:
    """YAML's numbers and booleans, as Kafka spells them."""
    return {name: _text(value) for name, value in sorted(config.items())}


def merged(defaults: Mapping[str, str], config: Config, fixed: Mapping[str, str]) -> dict[str, str]:
    """Raises `Refused` if `config` has a setting that is fixed."""
    if taken := sorted(config.keys() & fixed.keys()):
        raise Refused("InvalidSpec", f"config: remove {', '.join(taken)}, which the operator sets")
    return {**defaults, **texts_of(config), **fixed}


def properties_text(settings: Mapping[str, str]) -> str:
    return "".join(f"{_escaped(name, '[ =:#!]')}={_escaped(settings[name], '^ ')}\n" for name in sorted(settings))


def jaas_config(user: str, password: str, mechanism: str) -> str:
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    escapes = str.maketrans({"\\": "\\\\", '"': '\\"', "\n": "\\n", "\r": "\\r"})
    login = f'username="{user.translate(escapes)}" password="{password.translate(escapes)}"'
    return f"org.apache.kafka.common.security.{module} required {login};"


def _text(value: str | float | bool) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return str(int(value) if isinstance(value, float) and value.is_integer() else value)


def _escaped(text: str, special: str) -> str:
    return re.sub(rf"[\x00-\x1f\x7f-\uffff\\]|{special}", lambda found: f"\\u{ord(found[0]):04x}", text)
