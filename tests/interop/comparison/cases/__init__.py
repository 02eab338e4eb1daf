"""The cases of the comparison. Every module below this folder is loaded, and registers its own."""
