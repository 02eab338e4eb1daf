"""Keys, certificates and TLS settings, in the forms that Kafka's users have. Clients, commands and nodes share it."""
