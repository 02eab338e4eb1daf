"""Classic groups, whose leader assigns the partitions (JoinGroup, SyncGroup). Pure."""
