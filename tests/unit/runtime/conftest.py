from tests.unit.server.conftest import events as events
from tests.unit.server.conftest import harness as harness
