"""Handlers that describe ACLs, users and delegation tokens. Requests that change them go to the controller."""
