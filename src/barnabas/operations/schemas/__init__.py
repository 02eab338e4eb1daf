"""The subjects of a schema registry: their summaries, texts, compatibility and deletion.

It may use the client.
"""
