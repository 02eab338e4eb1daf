"""Records on a journey through tiers, restores, mirrors, queues and upgrades, with an operator who makes mistakes."""
