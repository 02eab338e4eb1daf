"""ksqlDB's REST API: the routes, their login, and the JSON of rows and errors.

A route reads its request, calls the engine and writes the response. The engine decides, and checks permissions.
"""
