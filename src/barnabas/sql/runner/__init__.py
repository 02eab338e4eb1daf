"""`barnabas sql test`: runs statements over records from a file, on the test driver of `barnabas.streams`.

It uses the same planner and execution as a server. It has no broker, no network and no clock.
"""

from barnabas.sql.runner.comparison import differences
from barnabas.sql.runner.files import FileError, Inputs, Record, outputs_as_json, read_inputs, read_outputs
from barnabas.sql.runner.run import Result, run

__all__ = [
    "FileError",
    "Inputs",
    "Record",
    "Result",
    "differences",
    "outputs_as_json",
    "read_inputs",
    "read_outputs",
    "run",
]
