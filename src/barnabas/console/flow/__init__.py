"""The picture of a pipeline: what writes each topic, what reads it, and how far behind that is.

`programs` asks the services, and `layout` joins their responses with the sweep's, without I/O.
"""
