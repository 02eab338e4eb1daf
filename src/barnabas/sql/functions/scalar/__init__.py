"""The built-in scalar functions, a module for each category. Their docstrings are the reference in the manual."""
