"""Change capture from real servers: MariaDB, and in the proofs also MySQL."""
