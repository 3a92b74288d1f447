import { boolean, int, string } from "../../../lib/config/key.ts";

/** Share groups (KIP-932). Source: GroupCoordinatorConfig and ShareGroupConfig at 4.4.0. */
export const shareGroupKeys = {
  "group.share.session.timeout.ms": int(45_000, {
    min: 1,
    doc: "How long a member of a share group may go without a heartbeat",
  }),
  "group.share.min.session.timeout.ms": int(45_000, { min: 1, doc: "Minimum session timeout of a share group" }),
  "group.share.max.session.timeout.ms": int(60_000, { min: 1, doc: "Maximum session timeout of a share group" }),
  "group.share.heartbeat.interval.ms": int(5000, {
    min: 1,
    doc: "Interval between the heartbeats of a member of a share group",
  }),
  "group.share.min.heartbeat.interval.ms": int(5000, { min: 1, doc: "Minimum heartbeat interval of a share group" }),
  "group.share.max.heartbeat.interval.ms": int(15_000, { min: 1, doc: "Maximum heartbeat interval of a share group" }),
  "group.share.assignment.interval.ms": int(1000, {
    min: 0,
    update: "cluster-wide",
    doc: "Minimum time between two assignments of a share group",
  }),
  "group.share.min.assignment.interval.ms": int(0, { min: 0, doc: "Minimum assignment interval of a share group" }),
  "group.share.max.assignment.interval.ms": int(15_000, {
    min: 0,
    doc: "Maximum assignment interval of a share group",
  }),
  "group.share.record.lock.duration.ms": int(30_000, {
    min: 1000,
    max: 3_600_000,
    doc: "How long a member may hold a record before it is delivered again",
  }),
  "group.share.min.record.lock.duration.ms": int(15_000, {
    min: 1000,
    max: 30_000,
    doc: "Minimum lock duration of a share group",
  }),
  "group.share.max.record.lock.duration.ms": int(60_000, {
    min: 30_000,
    max: 3_600_000,
    doc: "Maximum lock duration of a share group",
  }),
  "group.share.delivery.count.limit": int(5, {
    min: 2,
    max: 10,
    doc: "How often a record is delivered before a share group gives up on it",
  }),
  "group.share.min.delivery.count.limit": int(2, { min: 2, max: 5, doc: "Minimum delivery limit of a share group" }),
  "group.share.max.delivery.count.limit": int(10, { min: 5, max: 25, doc: "Maximum delivery limit of a share group" }),
  "group.share.partition.max.record.locks": int(2000, {
    min: 100,
    max: 10_000,
    doc: "How many offsets a share group may run ahead of a partition's oldest unfinished record",
  }),
  "group.share.min.partition.max.record.locks": int(100, {
    min: 100,
    max: 2000,
    doc: "Minimum limit on the record locks of a share group",
  }),
  "group.share.max.partition.max.record.locks": int(4000, {
    min: 2000,
    max: 10_000,
    doc: "Maximum limit on the record locks of a share group",
  }),
  "group.share.max.size": int(200, { min: 1, max: 1000, doc: "Maximum number of members in a share group" }),
  "group.share.max.share.sessions": int(2000, {
    min: 1,
    doc: "Maximum number of share consumers that fetch from one broker",
  }),
  "errors.deadletterqueue.topic.name.prefix": string("dlq.", {
    update: "cluster-wide",
    doc: "What the name of a share group's dead-letter topic must begin with; empty allows any name",
  }),
  "errors.deadletterqueue.auto.create.topics.enable": boolean(false, {
    update: "cluster-wide",
    doc: "Whether a share group's dead-letter topic is created if it is missing",
  }),
};
