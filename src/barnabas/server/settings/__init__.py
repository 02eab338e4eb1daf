"""A node's settings: their definitions, where their values come from, and the rules between them.

Every other subpackage reads it. It uses none of them.
"""
