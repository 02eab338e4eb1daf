"""The loads that contenders are compared under, and the librdkafka clients that make them.

This folder may use `servers`. It decides neither how long a load runs nor how its figures are shown.
"""
