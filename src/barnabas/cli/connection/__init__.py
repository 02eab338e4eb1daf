"""How a command finds its cluster and logs in: options, properties files and profiles."""
