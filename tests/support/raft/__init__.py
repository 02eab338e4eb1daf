"""The metadata quorum alone: its cores on a plain event queue, and its shells in one process."""
