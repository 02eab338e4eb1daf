"""The Splunk sink against another implementation of HEC."""
