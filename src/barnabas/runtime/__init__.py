"""What every process stands on, a node or a service: settings, logging, metrics, TLS, a small HTTP server, signals.

It knows no request of Kafka's protocol, and never imports `server` or `service`.
"""
