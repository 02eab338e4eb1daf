"""The part of Apicurio's REST API that its serializers and deserializers for Kafka use."""
