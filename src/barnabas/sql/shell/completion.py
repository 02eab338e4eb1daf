"""Gives the prompt its completions."""

from __future__ import annotations

from collections.abc import Iterator

from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document

from barnabas.sql.completion import Vocabulary


class Names(Vocabulary, Completer):
    """The prompt's thread only reads what `refresh` has fetched, so typing never waits for the network."""

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterator[Completion]:
        begun, choices = self.complete(document.text_before_cursor, document.text_after_cursor)
        return (Completion(text, -len(begun), display_meta=kind) for text, kind in choices.items())
