#!/bin/sh
# Manages topic and broker configs: kafka-configs.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-configs configs "$@"
