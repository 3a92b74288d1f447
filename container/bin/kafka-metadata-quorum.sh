#!/bin/sh
# Succeeds if the cluster has a controller: kafka-metadata-quorum.sh --bootstrap-server HOST:PORT describe --status
exec "$(dirname "$(readlink -f "$0")")/kafka-run-class.sh" org.apache.kafka.tools.MetadataQuorumCommand "$@"
