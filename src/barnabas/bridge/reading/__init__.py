"""Reading without a consumer instance. The caller keeps the position, so any bridge can serve the next request."""
