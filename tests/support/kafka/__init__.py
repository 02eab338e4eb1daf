"""Apache Kafka as a peer: its clusters, its older releases, its tools, and facts about them."""
