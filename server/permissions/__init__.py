"""The permissions that each API needs, and the guard that checks them. None of this runs without an authorizer."""
