"""Streams applications: their list, and a page that draws one's topology with rates, lag and restores.

`layout` places the boxes and lines, without I/O. Everything comes from `streams/operations`.
"""
