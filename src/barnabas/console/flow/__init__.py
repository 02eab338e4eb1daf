"""The picture of which groups read which topics, and how far behind they are.

`layout` places the boxes and lines, without I/O. It uses the frame and the sweep.
"""
