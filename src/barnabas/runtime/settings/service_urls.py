"""The settings with which a client's file names the cluster's services, by role."""

from typing import Final

SERVICE_URLS: Final = {role: f"barnabas.{role}.url" for role in ("registry", "connect", "sql", "console", "bridge")}
