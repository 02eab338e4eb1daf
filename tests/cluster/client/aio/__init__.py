"""The clients for asyncio against real brokers: what only asyncio asks of them."""
