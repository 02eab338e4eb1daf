"""How a forked process ends."""

from __future__ import annotations

import contextlib
import os
import sys
import traceback
from collections.abc import Callable
from typing import Final, NoReturn

CRASHED: Final = 70


def exit_after(main: Callable[[], int]) -> NoReturn:
    """The child never returns into its parent's frames."""
    code = CRASHED
    try:
        code = main()
    except BaseException:  # noqa: BLE001 - the process exits here, and the log says why
        traceback.print_exc()
    finally:
        with contextlib.suppress(OSError, ValueError):
            sys.stdout.flush()
            sys.stderr.flush()
        os._exit(code)
