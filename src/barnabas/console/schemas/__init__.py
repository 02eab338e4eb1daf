"""The pages of a schema registry: subjects, versions, their differences, and compatibility.

It may use the frame and `operations`.
"""
