#!/bin/sh
# Lists the size of each replica: kafka-log-dirs.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-log-dirs log-dirs "$@"
