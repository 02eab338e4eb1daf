"""The typed classes with which a user writes an application. They only add nodes to a graph."""
