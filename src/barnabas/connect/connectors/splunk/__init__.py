"""The sink for Splunk's HTTP Event Collector (HEC)."""
