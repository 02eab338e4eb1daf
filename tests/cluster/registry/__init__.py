"""The schema registry beside real clusters."""
