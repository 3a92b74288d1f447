apiVersion: v2
name: odradek
description: A Kafka cluster with no JVM and no operator
type: application
version: 0.1.0
kubeVersion: ">=1.25.0-0"
