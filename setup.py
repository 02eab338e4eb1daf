"""Finds the packages, and builds the compiled module and data path. All other settings are in pyproject.toml."""

import os
import sys
import sysconfig
from pathlib import Path

from setuptools import Extension, find_namespace_packages, setup

if sys.version_info < (3, 11):  # noqa: UP036 - pip runs this file before it looks at requires-python
    sys.exit("Barnabas needs Python 3.11 or newer")

sys.path.insert(0, os.getcwd())  # pip leaves it out
from cygen.extension import BuildExtensions, DataPath

# src/barnabas links to these folders, for type checkers, editors and editable installs. A zip archive or a checkout on
# Windows turns the links into text files. The build then takes the folders themselves.
AT_THE_TOP = ("broker", "client", "controller", "deploy", "protocol")
unlinked = {f"barnabas.{folder}": folder for folder in AT_THE_TOP if not Path("src/barnabas", folder).is_dir()}

packages = {*find_namespace_packages("src"), *unlinked}
for package, folder in unlinked.items():
    packages.update(f"{package}.{below}" for below in find_namespace_packages(folder))
# The other folders of deploy/ hold data. pyproject.toml names the files that a wheel needs.
packages = {it for it in packages if not it.startswith("barnabas.deploy.") or it.split(".")[2] in ("install", "secure")}

# A Python without the global interpreter lock has no stable ABI. There the module does not build, and its twin runs.
has_stable_abi = not sysconfig.get_config_var("Py_GIL_DISABLED")

# Without a compiler, the module's twin in Python does the work. But a release's wheel must have the module.
is_release = os.environ.get("CIBUILDWHEEL") == "1"

extensions = [
    Extension(
        f"barnabas.{part.replace('/', '.')}",
        [f"{part}.c"],
        depends=["protocol/records/_reader.h"],
        py_limited_api=True,
        optional=not is_release,
    )
    for part in ("protocol/_codec", "protocol/records/_compiled", "protocol/records/_key_table")
]
if has_stable_abi and os.name == "posix":  # only nodes use it
    folders = {"barnabas": Path("src/barnabas"), **{f"barnabas.{folder}": Path(folder) for folder in AT_THE_TOP}}
    extensions.append(DataPath(folders, optional=not is_release))

setup(
    packages=sorted(packages),
    package_dir={"": "src", **unlinked},
    ext_modules=extensions,
    cmdclass={"build_ext": BuildExtensions},
    options={"bdist_wheel": {"py_limited_api": "cp311"}} if has_stable_abi else {},
)
