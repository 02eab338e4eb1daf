"""The share coordinators of this broker, and the client by which it reaches those of all brokers.

share partition or group ──► `client` ──► `local` ──► shard of `__share_group_state` (`replicated.share_state`)
                                └──► `wire` ──► another broker's handler ──► its `local`
"""
