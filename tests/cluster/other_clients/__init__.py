"""librdkafka, aiokafka and kafka-python against real clusters."""
