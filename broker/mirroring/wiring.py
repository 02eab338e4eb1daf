"""Starts the copying when the cluster gets its first mirrored topic. Until then a broker loads none of it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.context import BrokerContext
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage

if TYPE_CHECKING:
    from barnabas.broker.mirroring.copying.copier import Copier
    from barnabas.broker.mirroring.copying.partition_copy import Progress


class Mirroring:
    def __init__(self, context: BrokerContext) -> None:
        self._context: Final = context
        self._copier: Copier | None = None
        context.on_delta(self._apply)

    def progress(self, topic_id: bytes, index: int) -> Progress | None:
        """How a partition's copy stands, or None if this broker does not lead it as a mirror."""
        return None if self._copier is None else self._copier.progress(topic_id, index)

    def _apply(self, _: MetadataDelta, image: MetadataImage) -> None:
        if self._copier is None:
            if not image.mirrors.topics:
                return
            from barnabas.broker.mirroring.copying.copier import Copier  # noqa: PLC0415 - only for links
            from barnabas.broker.mirroring.copying.metrics import add_mirror_metrics  # noqa: PLC0415 - the same

            self._copier = Copier(self._context)
            add_mirror_metrics(self._context, self._copier)
        self._copier.heed(image.mirrors)
