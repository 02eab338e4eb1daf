"""The program around a client: which task, thread or loop calls, how that has ended, and signals."""
