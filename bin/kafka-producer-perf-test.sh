#!/bin/sh
# Measures produce throughput and latency: kafka-producer-perf-test.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-producer-perf-test producer-perf-test "$@"
