"""Ways to run real nodes and to reach them: in one event loop, as forked processes, and on hosts of their own."""
