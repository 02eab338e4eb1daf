"""`barnabas secure`, and the certificates and users of encrypted clusters on this machine."""
