"""A run's figures: as JSON, as Markdown tables, and in the README and the manual.

This folder measures nothing. It may read the titles of loads and the names of contenders.
"""
