"""The format of tiered storage in a bucket, and the decisions about what goes there and what leaves.

Nothing here sends a request. A function that needs a page of older segments raises `PageNeeded`, and its caller reads
the page and calls it again. docs/internals/formats.md describes the objects.
"""
