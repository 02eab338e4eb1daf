"""Coordinators of groups and transactions without a broker, and the members that talk to them."""
