"""The parts of change capture from MySQL that need no server."""
