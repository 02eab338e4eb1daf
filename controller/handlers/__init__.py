"""Handlers of a controller's listener, one module for each kind of request. `server/requests/apis.py` has the table."""
