"""What clients did and saw, and the checkers that look for anomalies in it when a run is over."""
