"""Whole clusters in one process, under simulated time and faults. README.md explains how to run and extend them."""
