"""The cores of leaders and followers on a plain event queue."""
