import { int, listOf, oneOf } from "../../../lib/config/key.ts";

/** Groups of the consumer protocol (KIP-848). Source: GroupCoordinatorConfig at 4.3.1. */
export const consumerGroupKeys = {
  "group.coordinator.rebalance.protocols": listOf(
    ["classic", "consumer", "share", "streams"],
    ["classic", "consumer"],
    {
      doc: "Group protocols that the broker serves; classic and share are always served, and streams never",
    },
  ),
  "group.consumer.session.timeout.ms": int(45_000, {
    min: 1,
    doc: "How long a member of a consumer group may go without a heartbeat",
  }),
  "group.consumer.min.session.timeout.ms": int(45_000, { min: 1, doc: "Minimum session timeout of a consumer group" }),
  "group.consumer.max.session.timeout.ms": int(60_000, { min: 1, doc: "Maximum session timeout of a consumer group" }),
  "group.consumer.heartbeat.interval.ms": int(5000, {
    min: 1,
    doc: "Interval between the heartbeats of a member of a consumer group",
  }),
  "group.consumer.min.heartbeat.interval.ms": int(5000, {
    min: 1,
    doc: "Minimum heartbeat interval of a consumer group",
  }),
  "group.consumer.max.heartbeat.interval.ms": int(15_000, {
    min: 1,
    doc: "Maximum heartbeat interval of a consumer group",
  }),
  "group.consumer.assignment.interval.ms": int(1000, {
    min: 0,
    update: "cluster-wide",
    doc: "Minimum time between two target assignments of a consumer group",
  }),
  "group.consumer.min.assignment.interval.ms": int(0, {
    min: 0,
    doc: "Minimum assignment interval of a consumer group",
  }),
  "group.consumer.max.assignment.interval.ms": int(15_000, {
    min: 0,
    doc: "Maximum assignment interval of a consumer group",
  }),
  "group.consumer.max.size": int(2_147_483_647, { min: 1, doc: "Maximum number of members in a consumer group" }),
  "group.consumer.assignors": listOf(["uniform", "range"], ["uniform", "range"], {
    doc: "Assignors that members may choose with group.remote.assignor; the first is the default",
  }),
  "group.consumer.migration.policy": oneOf(["bidirectional", "upgrade", "downgrade", "disabled"], "bidirectional", {
    ignoreCase: true,
    doc: "In which directions a group with members may change between the classic and the consumer protocol",
  }),
};
