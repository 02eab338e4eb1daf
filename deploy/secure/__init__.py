"""The files of an encrypted cluster: a folder for each host, and those for clients and Prometheus.

`plan` says what runs where. `node_settings`, `service_settings` and `scraping` turn it into text, and `folder` keeps
that on disk.
"""
