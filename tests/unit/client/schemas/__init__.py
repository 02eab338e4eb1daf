"""Tests of the client's serializers, and of its client for a schema registry."""
