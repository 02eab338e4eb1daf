"""The names that dashboards and alerts made for Apache Kafka expect on `/metrics`.

`names.py` is the table. Brokers and controllers only say which items they have for each subject in it.
"""
