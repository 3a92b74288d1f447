import { Prng } from "../../src/lib/prng.ts";
import { drawPlan } from "../fault-plan.ts";
import { draw, FAULTS_FROM_MS, type Draw } from "./draw.ts";
import { LENGTHS, type Target } from "./faults.ts";
import type { ConsumerGroupOptions } from "./group-workload.ts";

/** Everything that a seed determines in the `groups` world. */
export interface GroupDraw extends Pick<Draw, "shape" | "world" | "synced" | "kinds" | "plan" | "producers"> {
  /** Partitions of the offsets topic. */
  readonly offsetsPartitions: number;
  readonly segmentBytes: number;
  readonly consumerGroups: readonly Omit<ConsumerGroupOptions, "permanent">[];
  /** A group that is deleted from time to time. */
  readonly transientGroup: Omit<ConsumerGroupOptions, "permanent">;
  readonly standalonePauseMsMax: number;
  readonly retentionMs: number;
  /** Tombstones are removed so soon that a replica that is down can miss them. */
  readonly shortTombstoneRetention: boolean;
}

/** Longer than any run. */
export const TOMBSTONES_STAY_MS = 86_400_000;

export const SHARED_TOPIC = "shared";
export const SHARED_PARTITIONS = 3;
export const TRANSIENT_TOPIC = "passing";

export const GROUP_TARGETS: readonly Target[] = [
  "any",
  "controller",
  "coordinator",
  "coordinator",
  "coordinator",
  "two",
  "all",
];

export function drawGroups(seed: string): GroupDraw {
  const base = draw(seed);
  const root = new Prng(seed);
  const shape = root.fork("groups");
  const offsetsPartitions = shape.between(1, 4);
  const segmentBytes = shape.pick([4096, 16_384, 65_536]);
  const tombstoneMs = shape.pick([0, 1000, 5000, TOMBSTONES_STAY_MS, TOMBSTONES_STAY_MS]);
  const settings = [
    `offsets.topic.num.partitions=${offsetsPartitions}`,
    "offsets.topic.replication.factor=3",
    `offsets.topic.segment.bytes=${segmentBytes}`,
    `offsets.topic.compression.codec=${shape.between(0, 3)}`,
    `offsets.load.buffer.size=${shape.pick([1024, 16_384, 5_242_880])}`,
    `offsets.commit.timeout.ms=${shape.pick([500, 5000])}`,
    "offsets.retention.check.interval.ms=1000",
    `group.initial.rebalance.delay.ms=${shape.pick([0, 100, 500])}`,
    "group.min.session.timeout.ms=500",
    `min.insync.replicas=${shape.between(1, 2)}`,
    `log.cleaner.backoff.ms=${shape.pick([200, 700, 2000])}`,
    `log.cleaner.min.cleanable.ratio=${shape.pick([0.1, 0.5])}`,
    `log.cleaner.delete.retention.ms=${tombstoneMs}`,
    "log.cleaner.dedupe.buffer.size=2097152",
  ];
  const consumerGroup = (group: string, isStatic: boolean): Omit<ConsumerGroupOptions, "permanent"> => ({
    group,
    members: shape.between(2, 4),
    topics: [SHARED_TOPIC],
    alsoTopics: [TRANSIENT_TOPIC],
    isStatic,
    sessionTimeoutMs: shape.pick([800, 1500, 3000]),
    rebalanceTimeoutMs: shape.pick([1000, 2000, 3000]),
    commitEveryMs: shape.pick([60, 200, 500]),
    incidentMsMax: shape.pick([500, 1500, 4000]),
  });
  const consumerGroups = [consumerGroup("eager", false), consumerGroup("static", true)];
  if (shape.chance(1, 3)) consumerGroups.push(consumerGroup("third", shape.chance(1, 2)));
  const { kinds } = base;
  const faultDraws = root.fork("groups' trouble");
  const untilMs = faultDraws.pick([9000, 11_000, 13_000]);
  return {
    shape: { ...base.shape, clients: 3, brokerSettings: [...base.shape.brokerSettings, ...settings] },
    world: base.world,
    producers: { window: 1, pauseMsMax: 400, valueBytesMax: 60, largeBytes: 0 },
    synced: base.synced,
    kinds,
    plan: drawPlan(root.fork("groups' plan"), {
      kinds,
      lengths: LENGTHS,
      fromMs: FAULTS_FROM_MS,
      untilMs,
      pauseMsMax: faultDraws.pick([800, 1300, 2000]),
      targets: GROUP_TARGETS,
    }),
    offsetsPartitions,
    segmentBytes,
    consumerGroups,
    transientGroup: { ...consumerGroup("passing", false), members: 2, incidentMsMax: 1000 },
    standalonePauseMsMax: shape.pick([150, 600]),
    retentionMs: shape.pick([300, 2000]),
    shortTombstoneRetention: tombstoneMs < TOMBSTONES_STAY_MS,
  };
}
