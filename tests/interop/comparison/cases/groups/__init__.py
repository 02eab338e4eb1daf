"""Cases of classic groups, and of the offsets that groups commit."""
