import { int, list, string } from "../../lib/config/key.ts";

export const NO_STREAMS_GROUPS = "streams groups are not implemented";
const facts = { doc: `It can't be set, because ${NO_STREAMS_GROUPS}` };

/** Kafka describes these for every group. Source: GroupConfig at 4.4.0. */
export const streamsGroupKeys = {
  "streams.session.timeout.ms": int(45_000, facts),
  "streams.heartbeat.interval.ms": int(5000, facts),
  "streams.num.standby.replicas": int(0, facts),
  "streams.initial.rebalance.delay.ms": int(3000, facts),
  "streams.assignment.interval.ms": int(1000, facts),
  "streams.rack.aware.assignment.tags": list([], facts),
  "streams.assignor.name": string("sticky", facts),
};
