#!/bin/sh
# Prints the cluster's id: kafka-cluster.sh cluster-id --bootstrap-server HOST:PORT
exec "$(dirname "$(readlink -f "$0")")/kafka-run-class.sh" org.apache.kafka.tools.ClusterTool "$@"
