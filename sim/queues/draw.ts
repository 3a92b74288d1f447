import { Prng } from "../../src/lib/prng.ts";
import { drawPlan } from "../fault-plan.ts";
import type { Draw } from "../kafka/draw.ts";
import { LENGTHS, type Target } from "../kafka/faults.ts";
import { drawGroups, TOMBSTONES_STAY_MS } from "../kafka/group-draw.ts";
import { drawTransactions } from "../kafka/transaction-draw.ts";

export interface QueueGroup {
  readonly id: string;
  readonly workers: number;
  readonly lockMs: number;
  readonly deliveryLimit: number;
  readonly recordLocksMax: number;
  readonly readsCommitted: boolean;
  readonly offsetReset: "earliest" | "latest";
  readonly hasDeadLetters: boolean;
  /** One fetch with records in this many is followed by an incident. */
  readonly incidentOneIn: number;
}

/** Everything that a seed determines in the `queues` world. */
export interface QueuesDraw extends Pick<Draw, "shape" | "world" | "synced" | "plan"> {
  readonly offsetsPartitions: number;
  readonly groups: readonly QueueGroup[];
}

export const HEARTBEAT_MS = 400;

/** Lines of server.properties. */
export const SHORT_SHARE_TIMEOUTS: readonly string[] = [
  "group.share.session.timeout.ms=3000",
  "group.share.min.session.timeout.ms=3000",
  `group.share.heartbeat.interval.ms=${HEARTBEAT_MS}`,
  `group.share.min.heartbeat.interval.ms=${HEARTBEAT_MS}`,
  "group.share.min.record.lock.duration.ms=1000",
];

const TARGETS: readonly Target[] = [
  "any",
  "controller",
  "leader",
  "leader",
  "coordinator",
  "coordinator",
  "two",
  "all",
];

export function drawQueues(seed: string): QueuesDraw {
  const { shape, world, synced, kinds, offsetsPartitions } = drawGroups(seed);
  const draws = new Prng(seed).fork("queues");
  const group = (id: string, readsCommitted: boolean): QueueGroup => ({
    id,
    readsCommitted,
    workers: draws.between(2, 4),
    lockMs: draws.pick([1000, 2000]),
    deliveryLimit: draws.pick([2, 3, 5]),
    recordLocksMax: draws.pick([100, 100, 2000]),
    offsetReset: draws.pick(["earliest", "latest"] as const),
    incidentOneIn: draws.pick([6, 20]),
    hasDeadLetters: new Prng(seed).fork(`dead letters/${id}`).chance(2, 3),
  });
  const brokerSettings = [
    ...shape.brokerSettings,
    ...drawTransactions(seed).brokerSettings,
    ...SHORT_SHARE_TIMEOUTS,
    `group.share.assignment.interval.ms=${draws.pick([0, 300])}`,
    // A replica that is being filled while tombstones and markers expire misses them, as in Kafka.
    `log.cleaner.delete.retention.ms=${TOMBSTONES_STAY_MS}`,
  ];
  const times = { fromMs: 1500, untilMs: draws.pick([9000, 14_000]), pauseMsMax: draws.pick([1300, 2500, 4000]) };
  return {
    shape: { ...shape, brokerSettings },
    world: {
      ...world,
      // As on a real host. With smaller pooled buffers, the tail cache's evictions depend on memory that runs share.
      pooledBytesMin: 4096,
      // As in Kafka, a broker that is 15 minutes ahead deletes config notifications before the others have read them.
      clockSkewMsMax: Math.min(world.clockSkewMsMax ?? 0, 300_000),
    },
    synced,
    offsetsPartitions,
    groups: [group("strict", true), group("eager", false)],
    plan: drawPlan(draws.fork("plan"), { kinds, lengths: LENGTHS, targets: TARGETS, ...times }),
  };
}
