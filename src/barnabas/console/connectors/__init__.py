"""The connectors of a Connect worker, be it ours or Java's. These pages use only its REST API."""
