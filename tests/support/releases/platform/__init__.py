"""A secure cluster with every service, whose processes change their release, and work for each feature."""
