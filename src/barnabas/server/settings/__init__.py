"""The rules between a node's settings. `barnabas.runtime.settings` reads them."""
