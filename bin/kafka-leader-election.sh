#!/bin/sh
# Elects partition leaders: kafka-leader-election.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-leader-election leader-election "$@"
