"""`barnabas streams`: run, describe and reset applications that are written with `barnabas.streams`."""
