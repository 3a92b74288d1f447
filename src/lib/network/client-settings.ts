/**
 * With these, a running producer or consumer follows a failover from a silent server, which closes no connection.
 * The outage benchmark measures them, and docs/develop/applications.md states their cost.
 */
export const FAILOVER_SETTINGS = {
  java: {
    // Not for admin clients, which would give up on a long request and repeat it.
    "request.timeout.ms": "5000",
    "socket.connection.setup.timeout.ms": "3000",
    "metadata.max.age.ms": "1000",
  },
  librdkafka: {
    "topic.metadata.refresh.interval.ms": "1000",
    // The usual value. Unless it is set, cached metadata expires after three refresh intervals.
    "metadata.max.age.ms": "900000",
  },
} as const;
