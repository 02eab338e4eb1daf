"""Carries out each kind of statement but queries, and returns its result as the JSON of the REST API.

`dispatch` chooses the function. Each checks the user's permissions before it shows or changes anything.
"""
