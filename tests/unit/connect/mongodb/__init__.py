"""The parts of change capture from MongoDB that need no server."""
