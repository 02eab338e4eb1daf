"""Says how to add an extra to this installation."""


def install_command(extra: str) -> str:
    """Barnabas is on no package index, so a command that names `barnabas[EXTRA]` may fetch a stranger's package."""
    return f"run pip install '.[{extra}]' in your checkout of Barnabas"
