#!/bin/bash
# What start commands ask of KRaft's storage tool. The servers prepare their own directories, so only users are kept.
set -eu
case ${1:-} in
  # A leading hyphen would be taken for an option.
  random-uuid) head -c 16 /dev/urandom | basenc --base64url | tr -d = | sed 's/^-/_/' ;;
  format)
    umask 077
    while [ $# -gt 0 ]; do
      case $1 in
        --add-scram=*) printf '%s\n' "${1#*=}" >>/etc/kafka/odradek-scram-users ;;
        --add-scram | -S) printf '%s\n' "${2:-}" >>/etc/kafka/odradek-scram-users ;;
      esac
      shift
    done
    echo "Nothing to format: the servers prepare their directories when they start"
    ;;
  *)
    echo "USAGE: kafka-storage.sh random-uuid, or kafka-storage.sh format [--add-scram CREDENTIAL]..." >&2
    exit 1
    ;;
esac
