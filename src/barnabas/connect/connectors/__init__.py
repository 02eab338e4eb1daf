"""The connectors that come with Barnabas, a folder for each.

They know the worker only through `connect.api` and `connect.data`, as anybody's connector does. Some borrow from
`clients/`, `converters/` and `transforms/`. `runtime/builtin.py` names their classes.
"""
