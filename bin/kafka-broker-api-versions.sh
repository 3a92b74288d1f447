#!/bin/sh
# Lists each broker's API versions: kafka-broker-api-versions.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-broker-api-versions broker-api-versions "$@"
