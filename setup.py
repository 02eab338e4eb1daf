"""Builds the one compiled module. All other settings are in pyproject.toml."""

import sysconfig

from setuptools import Extension, setup

# A Python without the global interpreter lock has no stable ABI. There the module does not build, and its twin runs.
has_stable_abi = not sysconfig.get_config_var("Py_GIL_DISABLED")

setup(
    ext_modules=[
        Extension(
            "barnabas.protocol.records._compiled",
            ["src/barnabas/protocol/records/_compiled.c"],
            py_limited_api=True,
            optional=True,  # without a compiler, protocol/records/pure_python.py does the work
        )
    ],
    options={"bdist_wheel": {"py_limited_api": "cp311"}} if has_stable_abi else {},
)
