"""Scripts about the coordinators of groups and transactions."""
