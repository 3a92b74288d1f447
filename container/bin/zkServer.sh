#!/bin/bash -p
# Runs the package's zkServer.sh as the servers' user, because it runs scripts from the config folder, which they can write.
bin=$(command -p dirname "$(command -p readlink -f "$0")")
if [[ $# -gt 1 && $1 == --config ]]; then
  export ZOOCFGDIR=$2
  shift 2
fi
action=${1:-} config=${2:-${ZOOCFG:-zoo.cfg}}
folder=${ZOOCFGDIR:-${bin%/*}/conf}
[[ $config == */* ]] || config=$folder/$config
if [[ -z ${2:-}${ZOOCFG:-} && ! -e $config && -e $folder/zookeeper.properties ]]; then config=$folder/zookeeper.properties; fi

copy=/dev/shm/odradek-config$(command -p realpath -ms -- "$config")
if [[ $action != *start* ]]; then
  [ ! -e "$copy" ] || set -- "$action" "$copy"
  # A health check needs no other user.
  if [ "$action" = status ]; then exec /usr/bin/setpriv --no-new-privs "$bin/as-server-user" "" "$bin/zk-server" "$@"; fi
  exec "$bin/as-server-user" "" "$bin/zk-server" "$@"
fi
# start-server replaces this argument if it has to copy the file.
if [[ -e $config || ${2:-} == */* ]]; then exec "$bin/start-server" --member "$config" "$bin/zk-server" "$action" "$config"; fi
ODRADEK_ROLES=member exec "$bin/start-server" --variables "$bin/zk-server" "$@"
