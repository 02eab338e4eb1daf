"""What an instance tells about itself: in the status topic, in metrics and in the log."""
