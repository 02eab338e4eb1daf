"""Controllers that come and go, are out of reach, are restored, or are disturbed while they balance."""
