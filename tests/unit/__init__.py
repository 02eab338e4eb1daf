"""Tests of single parts, without a cluster. The folders mirror those of the source."""
