"""Tests of single commands, against a fake of the cluster or on files."""
