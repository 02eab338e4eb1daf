"""An application as a graph: its nodes, topics and stores, and how it splits into sub-topologies.

It is pure. The DSL builds the graph, tasks run its parts, and the runtime reads which topics it needs.
"""
