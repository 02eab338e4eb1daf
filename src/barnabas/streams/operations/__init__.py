"""What `barnabas streams` and the console do with an application from outside: find it, describe it, reset it.

They know only its status topic and its group, and never run its code. Functions return data and print nothing.
"""
