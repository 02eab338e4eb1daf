"""A cluster of processes for another program, such as a test: `python -m barnabas.local LAYOUT OWNER`.

It prints the same lines as `barnabas dev`, and stops when its standard input ends.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import cast

from barnabas import compiled
from barnabas.local import handover
from barnabas.local.errors import CertificateError, LayoutError, NodeDidNotStart


def main(arguments: Sequence[str]) -> None:
    """Run the cluster. The arguments are `Layout.to_json()` and an `Owner`."""
    compiled.enable()
    from barnabas.local.layout import Layout  # noqa: PLC0415 - after `enable`
    from barnabas.local.run import Owner, run  # noqa: PLC0415 - the same
    from barnabas.runtime.settings.settings import SettingsError  # noqa: PLC0415 - the same

    layout, owner = arguments
    try:
        run(Layout.from_json(layout, handover.take_overrides()), restart=False, owner=cast("Owner", owner))
    except SettingsError as error:
        sys.exit("\n".join(error.mistakes))
    except (LayoutError, NodeDidNotStart, CertificateError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(sys.argv[1:])
