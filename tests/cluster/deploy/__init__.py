"""The chart, the image and the instructions under deploy/ start real clusters."""
