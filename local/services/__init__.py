"""The services that run beside a local cluster, one file each."""
