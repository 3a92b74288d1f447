apiVersion: v2
name: odradek
description: A Kafka cluster with no JVM and no operator
type: application
# Both are the version in package.json.
version: 0.13.0
appVersion: "0.13.0"
kubeVersion: ">=1.25.0-0"
