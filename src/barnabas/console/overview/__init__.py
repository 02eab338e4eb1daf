"""The first page: what is wrong and what to do, the last hour as charts, and the brokers, disks and quorum.

`checkup` runs the doctor on the sweep's result and on streams applications, and `services` on the services.
"""
