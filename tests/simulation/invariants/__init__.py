"""What must be true of the nodes at every moment of a run, and how soon they must recover."""
