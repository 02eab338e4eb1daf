"""`barnabas sql`: the shell, the server and the test runner."""
