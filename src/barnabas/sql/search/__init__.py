"""A WHERE condition on records that no stream describes, for the console and `barnabas consume`.

It uses SQL's parser, compiler and built-in functions, and needs neither a server nor `barnabas.streams`.
"""
