"""The text of SQL: the grammar, the syntax tree, and printing a tree back as text.

`expressions` and `statements` hold the tree, and `parser` makes it. Nothing here knows which streams or functions
exist, and nothing here touches a cluster.
"""
