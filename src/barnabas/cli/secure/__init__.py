"""The commands of `barnabas secure`. `barnabas.deploy` does their work."""
