"""What the broker knows of groups beside their coordinator: members' connections, and lag.

Rebalances and offsets are decided in `replicated/groups`, which runs in `coordinators`.
"""
