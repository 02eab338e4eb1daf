"""One connection to one node: pipelined requests, their deadlines, and the versions of APIs.

It knows nothing of topics. Nodes use it to talk to each other too.
"""
