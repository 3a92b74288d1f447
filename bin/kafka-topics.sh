#!/bin/sh
# Manages topics: kafka-topics.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-topics topics "$@"
