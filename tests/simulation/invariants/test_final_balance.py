"""The check that the balancer stays at rest begins only when its last moves are committed."""

from types import SimpleNamespace

from barnabas.controller.partitions.balancer import BALANCED
from tests.simulation.invariants import final_balance
from tests.unit.controller.test_balancer import BalancedCluster


def test_a_new_order_of_replicas_is_a_move_until_it_is_committed(monkeypatch):
    harness = BalancedCluster(1, 2)
    harness.create("t", *[[1, 2]] * 8)
    cluster = SimpleNamespace(brokers=[1, 2], active_controller=lambda: harness.controller, newest_image=harness.image)
    monkeypatch.setattr(final_balance, "balancer_of", lambda controller: controller.balancer)
    monkeypatch.setattr(final_balance, "deciding_image_of", lambda controller: controller.image)

    harness.look()
    assert (harness.why, harness.moving()) == (BALANCED, [])
    assert final_balance._unrest(cluster, ()) == "partitions move"

    cluster.newest_image = harness.image
    assert final_balance._unrest(cluster, ()) is None
