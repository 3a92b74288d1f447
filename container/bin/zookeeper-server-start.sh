#!/bin/bash -p
# Starts a ZooKeeper member: zookeeper-server-start.sh [-daemon] zookeeper.properties
# The other images' own files are missing, so the variables take their place.
bin=$(command -p dirname "$(command -p readlink -f "$0")")
file=${1:-}
stock='^(/etc/kafka|(/opt/(kafka|bitnami/kafka|odradek)/|\./)?config)/(zookeeper\.properties|zoo\.cfg)$'
if [[ ! -e $file && $file =~ $stock ]]; then exec /usr/bin/env -u ZOO_LOG_DIR ODRADEK_ROLES=member "$bin/odradek-container"; fi
[ "$file" != -daemon ] || file=${2:-}
exec "$bin/start-server" --member "$file" "$bin/run-class" -mark org.apache.zookeeper.server.quorum.QuorumPeerMain \
  zookeeper-server-start zookeeper "$@"
