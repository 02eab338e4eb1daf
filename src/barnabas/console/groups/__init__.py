"""The console's groups and queues: their lag, members and settings, and the actions on their offsets."""
