"""The S3 sink: records as files of JSON Lines, Avro or Parquet, each record exactly once.

It reaches the store through `storage.bucket`. fastavro and pyarrow are imported only for their formats.
"""
