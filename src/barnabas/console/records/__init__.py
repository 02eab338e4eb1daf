"""The pages of a topic's records: browse, search, tail, download, produce, and dead letters.

Every read goes through `view.open_view`, which refuses hidden topics. It may use the frame and `operations`.
"""
