#!/bin/sh
# Runs the program that replaces one of Apache Kafka's classes: kafka-run-class.sh [-daemon] [-name NAME]
# [JAVA OPTION]... CLASS [ARGUMENT]...
set -eu
bin=$(dirname "$(readlink -f "$0")")
daemon=
while [ $# -gt 0 ]; do
  case $1 in
    -daemon) daemon=-daemon ;;
    -loggc) ;;
    -name)
      shift
      if [ $# -eq 0 ]; then break; fi
      export EXTRA_ARGS="-name $1"
      ;;
    -cp | -classpath | --class-path | --add-opens | --add-exports | --add-modules)
      shift
      if [ $# -eq 0 ]; then break; fi
      ;;
    -D* | -javaagent:* | -agentpath:*)
      export ODRADEK_JAVA_OPTIONS="${ODRADEK_JAVA_OPTIONS:-} '$(printf %s "$1" | sed "s/'/'\"'\"'/g")'"
      ;;
    -X* | @?*) export ODRADEK_JAVA_OPTIONS="${ODRADEK_JAVA_OPTIONS:-} $1" ;;
    -server | -ea | -verbose:* | -agentlib:* | --add-*=*) ;;
    *) break ;;
  esac
  shift
done
if [ $# -eq 0 ]; then
  echo "USAGE: $0 [-daemon] [-name servicename] [-loggc] classname [opts]"
  exit 1
fi
class=$1
shift
case $class in
  kafka.Kafka) exec "$bin/kafka-server-start.sh" $daemon "$@" ;;
  org.apache.zookeeper.server.quorum.QuorumPeerMain) exec "$bin/zookeeper-server-start.sh" $daemon "$@" ;;
  org.apache.zookeeper.ZooKeeperMain | org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka)
    # The class takes the address as an option, and the script as its first argument.
    server=localhost:2181
    left=$#
    while [ "$left" -gt 0 ]; do
      if [ "$1" = -server ] && [ "$left" -gt 1 ]; then
        server=$2
        shift
        left=$((left - 1))
      else
        set -- "$@" "$1"
      fi
      shift
      left=$((left - 1))
    done
    exec "$bin/zookeeper-shell.sh" "$server" "$@"
    ;;
esac
exec "$bin/run-class" kafka-tools kafka-run-class $daemon "$class" "$@"
