"""Which members of share groups a closed connection reports."""

from barnabas.broker.groups.share_connections import ShareConnections


class Connection:
    def on_close(self, call):
        self.close = lambda: call(self)


def test_a_lasting_connection_does_not_collect_members_that_never_left():
    gone, connection = [], Connection()
    connections = ShareConnections(lambda group_id, member_id: gone.append(int(member_id)))
    for number in range(3000):
        connections.heard("g", str(number), connection)
    connection.close()
    assert sorted(gone) == list(range(2000, 3000))
