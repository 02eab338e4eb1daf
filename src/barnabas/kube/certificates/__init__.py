"""A cluster's certificate authorities and certificates: issuing, renewal, and replacement in phases."""
