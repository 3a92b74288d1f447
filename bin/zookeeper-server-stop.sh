#!/bin/sh
# Stops the ZooKeeper members of this machine, ours and Apache's; under systemd, only the unit's own. SIGNAL=KILL kills them.
exec "$(dirname "$(readlink -f "$0")")/stop-server" zookeeper org.apache.zookeeper.server.quorum.QuorumPeerMain
