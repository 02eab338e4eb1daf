"""The built-in aggregate functions, and the form that every aggregate has."""
