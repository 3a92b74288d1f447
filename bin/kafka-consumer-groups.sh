#!/bin/sh
# Manages consumer groups and their offsets: kafka-consumer-groups.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-consumer-groups consumer-groups "$@"
