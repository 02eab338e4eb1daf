"""Sample data, with the class name and settings of Confluent's Datagen."""
