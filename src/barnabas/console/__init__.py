"""The console: see and run any Kafka cluster in the browser.

`frame` has what all pages share. Each other folder is an area, listed in `areas.py`, with its templates in
`templates/`. The console stands on `client`, `operations` and `web`, and on Kafka's protocol alone.
"""
