"""`barnabas mirror run`: reads MirrorMaker's file, and runs a worker without a REST API for each of its flows."""
