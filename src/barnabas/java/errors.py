"""The error of this package."""


class EvaluationError(ValueError):
    """A pattern or a value cannot be used. In SQL, the row gets a null there, and the processing log gets the cause."""
