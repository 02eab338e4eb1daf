"""Regular expressions in the syntax of RE2/J, matched against whole names in time linear in the name.

Patterns come from clients (subscriptions, ListTransactions), so they must not block the coordinator. Python's `re` may
take exponential time. Names may have any Unicode characters. Pure; the coordinators and their handlers import this.
"""

from __future__ import annotations

from barnabas.replicated.patterns.automaton import Pattern
from barnabas.replicated.patterns.syntax import PatternError

__all__ = ["Pattern", "PatternError"]
