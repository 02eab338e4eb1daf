"""Why the connector cannot go on."""


class Gap(Exception):
    """The server does not have all changes after the position."""


class Unreadable(Exception):
    """The binlog has a change, and does not tell enough of it. The text names the cure."""
