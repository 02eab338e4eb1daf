"""What all kinds share: their interface, the queue, conditions, events and metrics."""
