"""Finds corrupt replicas, and repairs them from other copies. Where there is none, it goes on and reports the loss."""
