"""Change capture from MySQL and MariaDB, beside Debezium and in the test driver."""
