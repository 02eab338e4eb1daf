"""Groups whose partitions the coordinator assigns (KIP-848), and their conversion from and to classic groups. Pure."""
