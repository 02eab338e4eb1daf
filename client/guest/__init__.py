"""Runs trio as a guest of asyncio's event loop, in the same thread, and carries calls between the two.

It knows nothing of Kafka. Only programs on asyncio import it.
"""
