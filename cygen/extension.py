"""The extension module for setuptools. Its source is written only when it is built."""

from __future__ import annotations

import shutil
from collections.abc import Mapping
from contextlib import chdir
from pathlib import Path
from typing import Any, Final

from setuptools import Extension
from setuptools.command.build_ext import build_ext

from cygen.cython_release import cython_compiler
from cygen.sources import Package
from cygen.translation import write

_NAME: Final = "barnabas._data_path"
_HERE: Final = Path(__file__).resolve().parent
_OPTIONS: Final = ["-O2", "-g0", "-fwrapv", "-fno-plt", "-fvisibility=hidden"]


class DataPath(Extension):
    """For `folders` see `Package`."""

    def __init__(self, folders: Mapping[str, Path], *, optional: bool) -> None:
        super().__init__(
            _NAME,
            [],
            include_dirs=[_HERE.name],
            # Without the lines of C, Cython's tracebacks mix up functions that have a line of the same number.
            define_macros=[("Py_LIMITED_API", "0x030B0000"), ("CYTHON_CLINE_IN_TRACEBACK", "1")],
            extra_compile_args=_OPTIONS,
            py_limited_api=True,
            optional=optional,
        )
        self.folders: Final = folders


class BuildExtensions(build_ext):
    """A mistake in the marked code fails every build. Only a missing or failing C compiler may be passed over."""

    def build_extension(self, ext: Any) -> None:
        if isinstance(ext, DataPath):
            ext.sources = [str(generate(Package(ext.folders), Path(self.build_temp, "data_path")))]
        super().build_extension(ext)


def generate(package: Package, folder: Path) -> Path:
    """Write the C file into the folder, which is emptied first."""
    run_cython = cython_compiler()
    shutil.rmtree(folder, ignore_errors=True)
    write(package, source := folder / "_data_path.pyx")
    with chdir(folder):  # tracebacks get the paths from here on
        result = run_cython(source.name, full_module_name=_NAME, include_path=[str(_HERE)])
    if result.num_errors:
        raise SyntaxError("Cython refuses the code that is marked @compiled: see its messages above")
    return source.with_suffix(".c")
