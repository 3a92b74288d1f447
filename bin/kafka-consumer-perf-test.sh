#!/bin/sh
# Measures consume throughput: kafka-consumer-perf-test.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-consumer-perf-test consumer-perf-test "$@"
