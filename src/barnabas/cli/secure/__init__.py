"""`barnabas secure`: the files of an encrypted cluster on several hosts. `local.secure` makes the certificates."""
