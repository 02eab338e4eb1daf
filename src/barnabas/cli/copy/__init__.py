"""`barnabas copy`: keeps a copy of a database, with a source connector and a sink connector."""
