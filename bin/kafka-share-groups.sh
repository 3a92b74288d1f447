#!/bin/sh
# Lists, describes, resets and deletes share groups: kafka-share-groups.sh --help
exec "$(dirname "$(readlink -f "$0")")/run-class" kafka-tools kafka-share-groups share-groups "$@"
