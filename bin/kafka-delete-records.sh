#!/bin/sh
# Deletes records below an offset: kafka-delete-records.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-delete-records delete-records "$@"
