#!/bin/sh
# Stops the brokers of this machine, ours and Apache's; under systemd, only the unit's own. SIGNAL=KILL kills them.
exec "$(dirname "$(readlink -f "$0")")/stop-server" kafka kafka.Kafka
