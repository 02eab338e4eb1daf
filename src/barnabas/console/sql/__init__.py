"""SQL: an editor with live results, and the queries of an SQL server, through its REST API."""
