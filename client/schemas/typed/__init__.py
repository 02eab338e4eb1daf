"""The user's classes as schemas and as plain data. A value arrives equal, or is refused when it is sent.

`scalars` is the table of simple types, and `classes` knows each library's records. `tree` resolves a type hint with
both. The other modules read only that tree.
"""

from barnabas.client.schemas.typed.scalars import Digits as Digits
