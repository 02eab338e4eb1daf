"""How a part reaches the platform. The environment has the addresses, and the password of the part's own user."""

import os

from barnabas.client import SecuritySettings
from barnabas.client.schemas import SchemaRegistry


def bootstrap() -> str:
    return os.environ["BARNABAS_BOOTSTRAP"]


def security(user: str) -> SecuritySettings:
    return {
        "security_protocol": "SASL_SSL",
        "ssl_cafile": os.environ["CA_FILE"],
        "sasl_mechanism": "SCRAM-SHA-512",
        "sasl_username": user,
        "sasl_password": os.environ["PASSWORD"],
    }


def registry(user: str) -> SchemaRegistry:
    login = f"{user}:{os.environ['PASSWORD']}"
    return SchemaRegistry(os.environ["REGISTRY_URL"], basic_auth_user_info=login, ssl_cafile=os.environ["CA_FILE"])
