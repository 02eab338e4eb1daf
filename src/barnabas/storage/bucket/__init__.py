"""Object stores: the `Bucket` interface, and a folder, S3, Google Cloud Storage and Azure behind it.

Every call blocks, so nodes make them in threads. This subpackage knows nothing of topics or segments.
"""
