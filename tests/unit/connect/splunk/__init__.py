"""The Splunk sink."""
