"""`barnabas broker`: runs a broker, empties one, and fills a new one."""
