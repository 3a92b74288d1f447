#!/bin/sh
# The ZooKeeper shell, with ZooKeeper's arguments: zkCli.sh [-server HOST:PORT] [COMMAND]
exec "$(dirname "$(readlink -f "$0")")/kafka-run-class.sh" org.apache.zookeeper.ZooKeeperMain "$@"
