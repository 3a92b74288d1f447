#!/bin/sh
# Lists, describes and aborts transactions: kafka-transactions.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-transactions transactions "$@"
