#!/bin/sh
# ZooKeeper's command line: zookeeper-shell.sh host:port[/path] [command [argument]...]
exec "$(dirname "$(readlink -f "$0")")/run-class" zookeeper-shell zookeeper-shell "$@"
