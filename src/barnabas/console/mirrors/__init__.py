"""The console's mirror links: their lag, their stopped partitions, and pausing them."""
