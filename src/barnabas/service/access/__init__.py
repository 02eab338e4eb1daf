"""Who may call a service, and what for. Both HTTP servers use it, and it needs no extra."""
