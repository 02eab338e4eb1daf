"""Drawn topologies and chains of queries, whose final results must equal those of a database."""
