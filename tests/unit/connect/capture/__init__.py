"""What the sources of change events share."""
