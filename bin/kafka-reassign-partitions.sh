#!/bin/sh
# Moves partitions: kafka-reassign-partitions.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-reassign-partitions reassign-partitions "$@"
