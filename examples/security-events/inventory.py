"""Fills the table of assets."""

import logins
from model import Asset

from barnabas.client.blocking import Producer
from barnabas.client.schemas import AvroSerializer

TEAMS = {"web": "shop", "db": "data", "build": "tools", "vpn": "network"}
ASSETS = {f"{role}-{number}": Asset(team) for role, team in TEAMS.items() for number in range(1, 6)}


def main() -> None:
    serializer = AvroSerializer(logins.registry("inventory"), Asset, use_latest_version=True)
    with Producer(logins.bootstrap(), value_serializer=serializer, **logins.security("inventory")) as producer:
        for host, asset in ASSETS.items():
            producer.send("assets", asset, key=host.encode())


if __name__ == "__main__":
    main()
