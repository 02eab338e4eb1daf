"""Parts of brokers and controllers without a process, and the logs and metadata that they work on."""
