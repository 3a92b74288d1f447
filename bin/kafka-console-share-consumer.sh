#!/bin/sh
# Prints the records that a share group delivers: kafka-console-share-consumer.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-console-share-consumer console-share-consumer "$@"
