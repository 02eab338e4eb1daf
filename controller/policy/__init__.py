"""Policies in Open Policy Agent (OPA), for changes of topics and for new ACLs.

`questions` says what a decision's records would change, and `verdicts` holds OPA's responses for one request. Both are
pure. `gate` makes a request wait until it has all its verdicts, and `opa` fetches them.
"""
