#!/bin/sh
# Controls a ZooKeeper member by its pid file: zkServer.sh [--config DIRECTORY] COMMAND [FILE]
# The config file is FILE, or ZOOCFG in ZOOCFGDIR (default: conf/ or config/ beside bin/), or else zoo.cfg or
# zookeeper.properties there. ZOOPIDFILE and ZOO_LOG_DIR move the pid file and the output.
bin=$(dirname "$(readlink -f "$0")")
base=$(dirname "$bin")
if [ $# -gt 1 ] && [ "$1" = --config ]; then
  ZOOCFGDIR=$2
  shift 2
fi
if [ -z "${ZOOCFGDIR:-}" ]; then
  if [ -f "$base/conf/${ZOOCFG:-zoo.cfg}" ]; then ZOOCFGDIR=$base/conf; else ZOOCFGDIR=$base/config; fi
fi
# These files set variables without exporting them.
set -a
for settings in zookeeper-env.sh java.env; do
  # shellcheck disable=SC1090
  if [ -f "$ZOOCFGDIR/$settings" ]; then . "$ZOOCFGDIR/$settings"; fi
done
ZOO_LOG_DIR=${ZOO_LOG_DIR:-$base/logs}
set +a

name=${2:-${ZOOCFG:-}}
case $name in
  "")
    config=$ZOOCFGDIR/zoo.cfg
    if [ ! -f "$config" ] && [ -f "$ZOOCFGDIR/zookeeper.properties" ]; then config=$ZOOCFGDIR/zookeeper.properties; fi
    ;;
  */*) config=$name ;;
  *) config=$ZOOCFGDIR/$name ;;
esac

echo "Using config: $config" >&2
case ${1:-} in
  start-foreground) exec "$bin/zookeeper-server-start.sh" "$config" ;;
  print-cmd) echo "\"$bin/zookeeper-server-start.sh\" \"$config\"" ;;
  start | stop | restart | status)
    exec "$bin/run-class" zookeeper-server-control zookeeper "$1" "$config" "$bin/zookeeper-server-start.sh"
    ;;
  *)
    echo "Usage: $0 [--config <conf-dir>] {start|start-foreground|stop|restart|status|print-cmd}" >&2
    exit 1
    ;;
esac
