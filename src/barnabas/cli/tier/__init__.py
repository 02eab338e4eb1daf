"""`barnabas tier`: shows and checks tiered storage, and restores topics from a bucket."""
