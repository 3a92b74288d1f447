#!/bin/sh
# Prints and verifies a partition's files: kafka-dump-log.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-dump-log dump-log "$@"
