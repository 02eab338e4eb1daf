"""The input to all decisions: the image, brokers' sessions and loads, and the request's context. Pure."""
