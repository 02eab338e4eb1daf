"""The clusters and fixtures that `barnabas.testing` gives to users' tests."""
