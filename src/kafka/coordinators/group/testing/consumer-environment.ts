import type { ConsumerEnvironment } from "../consumer/types.ts";

const IDENTITY = { cluster: "4294967310@1798000000000", topic: "4294967350@1798000000000" };

/** A cluster with these topics and partition counts. */
export function testEnvironment(topics: Readonly<Record<string, number>> = {}): ConsumerEnvironment {
  let stateEpoch = 100;
  return {
    maxSize: 10_000,
    assignors: ["uniform", "range"],
    migrationPolicy: "bidirectional",
    topics: {
      version: 0,
      find: (name) => (topics[name] === undefined ? undefined : { id: name.padEnd(22, "A"), partitions: topics[name] }),
    },
    shares: {
      maxSize: 200,
      timingOf: () => ({ sessionTimeoutMs: 45_000, heartbeatIntervalMs: 5000, assignmentIntervalMs: 0 }),
      topicNameOf: (id) => Object.keys(topics).find((name) => name.padEnd(22, "A") === id),
      identityOf: () => IDENTITY,
      randomStateEpoch: () => stateEpoch++,
    },
    timingOf: () => ({ sessionTimeoutMs: 45_000, heartbeatIntervalMs: 5000, assignmentIntervalMs: 0 }),
  };
}
