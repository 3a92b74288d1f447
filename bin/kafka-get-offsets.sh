#!/bin/sh
# Prints the offsets of partitions: kafka-get-offsets.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-get-offsets get-offsets "$@"
