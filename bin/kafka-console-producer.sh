#!/bin/sh
# Writes a record for each line of the input: kafka-console-producer.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-console-producer console-producer "$@"
