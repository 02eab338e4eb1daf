"""`barnabas server --cores N`: several ordinary brokers from one file.

the host's process (`host.py`)      signals, systemd, HTTP and restarts
└─ the forker (`forker.py`)         has the imported code, and no event loop or thread
   └─ a broker for each core        reports to the host (`reports.py`), and has derived settings (`plan.py`)
"""
