apiVersion: v2
name: barnabas
description: A cluster of brokers and controllers that speaks the Apache Kafka protocol
type: application
version: 0.7.0
appVersion: "0.7.0"
# Since 1.28, the pods of a StatefulSet know their number.
kubeVersion: ">=1.28.0-0"
