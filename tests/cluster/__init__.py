"""Tests of real nodes, on real sockets and files. They need nothing but Python."""
