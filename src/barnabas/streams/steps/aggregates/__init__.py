"""The steps that fold each key's records into one result, for all time or for each window."""
