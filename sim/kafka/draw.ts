import type { WorldOptions } from "../../src/host/sim/options.ts";
import { Prng } from "../../src/lib/prng.ts";
import type { ClusterShape } from "./cluster-world.ts";
import { drawPlan } from "../fault-plan.ts";
import { FAULT_KINDS, LENGTHS, SYNCED_KINDS, TARGETS, type FaultKind, type BrokerFault } from "./faults.ts";

/** Everything that a seed determines: cluster size, configuration, workload and faults. */
export interface Draw {
  readonly shape: ClusterShape;
  readonly world: Omit<WorldOptions, "seed">;
  /** For the topic `loose`: whether unclean leader election is enabled, and whether retention deletes segments. */
  readonly unclean: boolean;
  readonly retained: boolean;
  /** Whether brokers fsync before they acknowledge, which allows power failures. */
  readonly synced: boolean;
  readonly producers: {
    readonly window: number;
    readonly pauseMsMax: number;
    readonly valueBytesMax: number;
    readonly largeBytes: number;
  };
  readonly readers: { readonly maxWaitMs: number; readonly maxBytes: number };
  readonly churnPauseMsMax: number;
  readonly kinds: readonly FaultKind[];
  readonly plan: readonly BrokerFault[];
}

export const FAULTS_FROM_MS = 5000;
export const BROKER_SESSION_MS_MAX = 8000;

export function draw(seed: string): Draw {
  const root = new Prng(seed);
  const shape = root.fork("shape");
  const tickMs = shape.pick([250, 500]);
  const segmentBytes = shape.pick([4096, 4096, 16_384, 16_384, 131_072, 524_288]);
  const unclean = shape.chance(1, 2);
  const retained = shape.chance(1, 3);
  const synced = shape.chance(1, 4);
  const racks = shape.pick([
    [undefined, undefined, undefined],
    ["a", "b", "c"],
    ["a", "a", "b"],
  ] as const);
  const brokerSettings = [
    `zookeeper.session.timeout.ms=${shape.pick([2000, 4000, 6000, BROKER_SESSION_MS_MAX])}`,
    `replica.lag.time.max.ms=${shape.pick([1500, 1500, 2500, 4000, 10_000])}`,
    `replica.fetch.wait.max.ms=${shape.pick([50, 200, 500, 500, 500, 500, 900, 900])}`,
    `replica.fetch.backoff.ms=${shape.pick([50, 200, 1000])}`,
    `replica.fetch.max.bytes=${shape.pick([4096, 65_536, 1_048_576])}`,
    `replica.socket.timeout.ms=${shape.pick([2000, 5000])}`,
    `request.timeout.ms=${shape.pick([2000, 5000])}`,
    `controller.socket.timeout.ms=${shape.pick([2000, 5000])}`,
    `num.replica.fetchers=${shape.between(1, 2)}`,
    `log.segment.bytes=${segmentBytes}`,
    "log.index.interval.bytes=256",
    "log.index.size.max.bytes=4096",
    "log.segment.delete.delay.ms=1000",
    "log.retention.check.interval.ms=1000",
    `max.incremental.fetch.session.cache.slots=${shape.pick([1, 3, 1000])}`,
    `leader.imbalance.check.interval.seconds=${shape.pick([1, 1, 2, 5])}`,
    // Less than one partition's share, because convergence waits for every preferred leader.
    `leader.imbalance.per.broker.percentage=${shape.pick([0, 2])}`,
    `controlled.shutdown.enable=${shape.chance(5, 6)}`,
    `controlled.shutdown.retry.backoff.ms=${shape.pick([200, 1000])}`,
    `replica.high.watermark.checkpoint.interval.ms=${shape.pick([200, 1000, 5000, 5000, 5000])}`,
    `log.flush.offset.checkpoint.interval.ms=${shape.pick([1000, 3000])}`,
    "auto.create.topics.enable=false",
    `odradek.fast.failover.enable=${root.fork("failover").chance(3, 4)}`,
    ...(synced ? ["log.flush.interval.messages=1"] : []),
  ];
  const machines = root.fork("machines");
  const unevenClocks = machines.chance(1, 3);
  const slowDisks = machines.chance(1, 4);
  const faultDraws = root.fork("trouble");
  const kinds = FAULT_KINDS.filter((kind) => faultDraws.chance(3, 5) || kind === "kill").filter(
    (kind) => (unevenClocks || kind !== "clock") && (synced || !SYNCED_KINDS.has(kind)),
  );
  const untilMs = faultDraws.pick([13_000, 17_000, 21_000]);
  return {
    shape: {
      members: shape.pick([1, 1, 3]),
      brokers: 3,
      clients: 2,
      chroot: shape.pick(["", "/kafka"]),
      memberSettings: [
        `tickTime=${tickMs}`,
        "maxSessionTimeout=20000",
        "initLimit=20",
        "syncLimit=4",
        "snapCount=200",
        "preAllocSize=64",
        "maxClientCnxns=0",
      ],
      brokerSettings,
      scrubPeriodMs: root.fork("scrubber").pick([undefined, undefined, undefined, undefined, 8000, 14_000]),
      racks,
    },
    world: {
      eventsMax: 4_000_000,
      clockSkewMsMax: unevenClocks ? 3_600_000 : 0,
      clockDriftPpmMax: unevenClocks ? 500 : 0,
      timerLateMsMax: machines.pick([0, 0, 20]),
      net: {
        latencyMs: machines.pick([
          [0.1, 1],
          [0.1, 1],
          [0.5, 10],
        ] as const),
        resetsPerMillion: machines.pick([0, 0, 100]),
        fileRangeBytesMin: 1,
      },
      disk: {
        latencyMs: slowDisks ? [0.5, 15] : [0.02, 0.2],
        syncMs: machines.pick([
          [0.1, 2],
          [1, 15],
        ] as const),
      },
    },
    unclean,
    retained,
    synced,
    producers: {
      window: shape.pick([1, 3, 5]),
      pauseMsMax: shape.pick([40, 120, 300]),
      valueBytesMax: 250,
      largeBytes: segmentBytes > 100_000 ? shape.pick([0, 70_000, 100_000]) : 0,
    },
    readers: { maxWaitMs: shape.pick([100, 500, 500, 500]), maxBytes: shape.pick([300, 10_000, 200_000]) },
    churnPauseMsMax: shape.pick([200, 2000]),
    kinds,
    plan: drawPlan(root.fork("plan"), {
      kinds,
      lengths: LENGTHS,
      targets: TARGETS,
      fromMs: FAULTS_FROM_MS,
      untilMs,
      pauseMsMax: faultDraws.pick([600, 1500, 4000]),
    }),
  };
}
