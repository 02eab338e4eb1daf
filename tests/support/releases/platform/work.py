"""What the work of every feature has in common."""

from barnabas.client import NewTopic


class Work:
    """It is fed the numbers from 0 on, a few at a time, and knows what must come of them."""

    def __init__(self, site):
        self.site = site
        self.added = []

    def create(self):
        """Runs once, with the previous release."""

    def add(self, name):
        """Let the running release store a definition, which the other one must then understand."""

    def feed(self, numbers):
        """Does not wait for the results."""

    def results(self, numbers):
        """Yields pairs: what has come out, and what should after all these numbers."""
        raise NotImplementedError

    def create_topic(self, name, partitions=1, config=None):
        self.site.admin.create_topics([NewTopic(name, partitions, 2, configs=config or {})])

    def send(self, topic, numbers):
        for number in numbers:
            self.site.producer.send(topic, b"%d" % number, key=b"%d" % (number % 3))
        self.site.producer.flush()
