import type { WorldOptions } from "../src/host/sim/options.ts";
import { Prng } from "../src/lib/prng.ts";
import type { ClusterShape } from "./kafka/cluster-world.ts";
import { draw as drawRecords } from "./kafka/draw.ts";
import * as broker from "./kafka/faults.ts";
import { drawGroups, GROUP_TARGETS, TOMBSTONES_STAY_MS } from "./kafka/group-draw.ts";
import type { GroupsDraw } from "./kafka/groups-work.ts";
import { MAINTENANCE_KINDS, type MaintenanceFault, type MaintenanceKind } from "./kafka/maintenance.ts";
import type { RecordsDraw } from "./kafka/records-work.ts";
import { STORAGE_KINDS, STORAGE_LENGTHS, type StorageFault } from "./kafka/storage-faults.ts";
import { drawTransactions, type TransactionsDraw } from "./kafka/transaction-draw.ts";
import { drawPlan, type Fault } from "./fault-plan.ts";
import { draw as drawMembers, type Draw as MembersDraw } from "./zookeeper/draw.ts";
import * as member from "./zookeeper/faults.ts";

/** The member faults that have no equivalent among the broker faults. */
export const MEMBER_KINDS = ["storm", "absence", "fork", "hop", "burst"] as const satisfies readonly member.FaultKind[];
type MemberKind = (typeof MEMBER_KINDS)[number];

export const FAULT_KINDS = [...broker.FAULT_KINDS, ...MEMBER_KINDS, ...STORAGE_KINDS, ...MAINTENANCE_KINDS] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

export type NodesFault = broker.BrokerFault | Fault<MemberKind, member.Target> | StorageFault | MaintenanceFault;

export function faultsOf<Kind extends FaultKind>(
  plan: readonly NodesFault[],
  kinds: readonly Kind[],
): Extract<NodesFault, { readonly kind: Kind }>[] {
  return plan.filter((fault): fault is Extract<NodesFault, { kind: Kind }> =>
    kinds.some((kind) => kind === fault.kind),
  );
}

/** Everything that a seed determines in the `nodes` world. */
export interface NodesDraw {
  readonly shape: ClusterShape;
  readonly world: Omit<WorldOptions, "seed">;
  /** Whether brokers fsync before they acknowledge, which allows power failures. */
  readonly synced: boolean;
  /** The node that is replaced by one with an empty disk before the first faults. */
  readonly lost: number | undefined;
  readonly records: RecordsDraw;
  readonly groups: GroupsDraw;
  readonly transactions: TransactionsDraw;
  readonly znodes: Pick<MembersDraw, "clients" | "largeZnodes" | "tickMs" | "syncLimit" | "world">;
}

/** A lower bound on the length of a round, including its convergence. */
const ROUND_MS_MIN = 10_000;

export function drawNodes(seed: string): NodesDraw {
  const [records, groups, members] = [drawRecords(seed), drawGroups(seed), drawMembers(seed)];
  const draws = new Prng(seed).fork("nodes");
  const brokers = draws.pick([3, 3, 4, 5]);
  // All workloads run at once, but only one is busy, which keeps a seed cheap.
  const busy = draws.pick(["records", "groups", "znodes", "topics"] as const);
  const clients = members.clients
    .slice(0, 3)
    .map((client) => ({ ...client, depth: 1, pauseMsMax: draws.pick(busy === "znodes" ? [150, 300] : [1000, 2000]) }));
  const world = {
    ...records.world,
    eventsMax: Infinity,
    pooledBytesMin: draws.pick([64, 4096, 4096, 4096]),
    disk: { ...records.world.disk, ...members.world.disk },
  };
  const consumerGroups = busy === "groups" ? groups.consumerGroups.slice(0, 2) : [draws.pick(groups.consumerGroups)];
  const transactions = drawTransactions(seed);
  // A replica that is being filled while markers expire could also miss the markers of the copiers' offsets.
  const tombstonesStay = transactions.copiers > 0;
  return {
    shape: {
      ...groups.shape,
      combined: true,
      secured: new Prng(seed).fork("security").chance(1, 4),
      // No compression: write sizes enter the hash, which must not depend on a compressor's version.
      brokerSettings: [
        ...groups.shape.brokerSettings.filter((line) => !line.startsWith("offsets.topic.compression.codec=")),
        ...transactions.brokerSettings,
        ...(tombstonesStay ? [`log.cleaner.delete.retention.ms=${TOMBSTONES_STAY_MS}`] : []),
      ],
      brokers,
      members: brokers,
      memberSettings: [...members.settings, "maxSessionTimeout=20000"],
      racks: Array.from({ length: brokers }, (_, index) => groups.shape.racks?.[index % 3]),
    },
    world,
    synced: records.synced,
    lost: draws.chance(1, 4) ? draws.between(1, brokers) : undefined,
    records: {
      ...records,
      producers: { ...records.producers, pauseMsMax: draws.pick([150, 300, 600]) },
      background: { pauseMsMax: busy === "records" ? 600 : 2000, largeBytes: 0 },
      churnPauseMsMax: busy === "topics" ? 500 : 3000,
    },
    groups: {
      ...groups,
      producers: { ...groups.producers, pauseMsMax: busy === "groups" ? 1000 : 2500 },
      consumerGroups: consumerGroups.map((consumerGroup) => ({ ...consumerGroup, members: draws.between(2, 3) })),
      standalonePauseMsMax: busy === "groups" ? groups.standalonePauseMsMax : 1000,
      shortTombstoneRetention: groups.shortTombstoneRetention && !tombstonesStay,
    },
    transactions,
    znodes: { ...members, clients, world },
  };
}

/** The fault plan of each round, timed from the round's start, for as many rounds as could fit into `minutes`. */
export function drawRounds(seed: string, minutes: number): readonly (readonly NodesFault[])[] {
  const root = new Prng(seed);
  const { synced, world, shape } = drawNodes(seed);
  const maintenance = MAINTENANCE_KINDS.filter((kind) => kind !== "headerRot" || shape.scrubPeriodMs !== undefined);
  const unevenClocks = (world.clockDriftPpmMax ?? 0) > 0;
  return Array.from({ length: Math.max(1, Math.ceil((minutes * 60_000) / ROUND_MS_MIN)) }, (_, round) => {
    const draws = root.fork(`round/${round}`);
    const may = (kind: FaultKind): boolean =>
      draws.chance(3, 5) && (synced || !broker.SYNCED_KINDS.has(kind)) && (unevenClocks || kind !== "clock");
    const untilMs = draws.pick([5000, 8000, 12_000]);
    const kinds = broker.FAULT_KINDS.filter((kind) => may(kind) || kind === "kill");
    const memberKinds = MEMBER_KINDS.filter((kind) => may(kind));
    const plan: NodesFault[] = drawPlan(draws, {
      kinds,
      lengths: broker.LENGTHS,
      targets: [...broker.TARGETS, ...GROUP_TARGETS],
      fromMs: 0,
      untilMs,
      pauseMsMax: draws.pick([600, 1500, 4000]),
    });
    if (memberKinds.length > 0)
      plan.push(
        ...drawPlan(draws, {
          kinds: memberKinds,
          lengths: member.LENGTHS,
          targets: member.TARGETS,
          fromMs: draws.below(1000),
          untilMs,
          pauseMsMax: draws.pick([2000, 5000]),
        }),
      );
    plan.push(...drawStorageFaults(root.fork(`storage/${round}`), untilMs, round === 0 ? maintenance : []));
    return plan.toSorted((a, b) => a.atMs - b.atMs).map((fault) => (round === 0 ? fault : { ...fault, round }));
  });
}

/** Maintenance follows the last round, and is planned with the first. */
function drawStorageFaults(draws: Prng, untilMs: number, maintenance: readonly MaintenanceKind[]): NodesFault[] {
  const fault = <Kind>(kind: Kind, atMs: number, forMs: number) =>
    ({ kind, atMs, forMs, target: "any", dice: [draws.next()] }) as const;
  const during = STORAGE_KINDS.filter(() => draws.chance(1, 2)).map((kind) =>
    fault(kind, draws.below(draws.pick([1000, 1000, untilMs])), draws.between(...STORAGE_LENGTHS[kind])),
  );
  const afterwards = maintenance.flatMap((kind) =>
    draws.chance(1, kind === "headerRot" || kind === "staleFiles" ? 3 : 8) ? fault(kind, 0, 0) : [],
  );
  return [...during, ...afterwards];
}
