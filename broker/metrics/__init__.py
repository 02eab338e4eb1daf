"""The broker's metrics, status and readiness.

It only reads the other subpackages, when somebody asks for a page.
"""
