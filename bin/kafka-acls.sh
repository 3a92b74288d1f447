#!/bin/sh
# Lists, adds and removes ACLs: kafka-acls.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-acls acls "$@"
