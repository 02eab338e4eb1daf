"""Handlers of the requests about settings, loggers and quotas."""
