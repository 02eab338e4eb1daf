"""The settings of a topic, a broker or a group: a table with their sources, and the actions that change them."""
