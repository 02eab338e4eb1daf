"""One file for each API. Its handler turns a decoded request into a response, or passes it on.

`server/requests/apis.py` names the module of each API. Its `make_handler` makes the handler from the parts of the
broker. Handlers may use every subpackage of the broker.
"""
