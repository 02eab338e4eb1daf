"""A plugin that also gives the compiled data path to nodes in the tests' own process: `-p tests.support.compiled_form`.

It is for tests/cluster. Other tests patch the data path, or pass it stand-ins.
"""

from barnabas import compiled

compiled.enable()
assert compiled.form() == "compiled", compiled.form()
