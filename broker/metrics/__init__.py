"""The broker's metrics, status and readiness.

It only reads the other rooms, when somebody asks for a page.
"""
