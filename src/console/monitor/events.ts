import { usersTopicsFirst } from "../../admin/own-topics.ts";
import { partitionName } from "../../admin/partitions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { epochOf } from "./members.ts";
import { healthOf, responds, type BrokerState, type MemberRole, type ClusterSample } from "./sample.ts";

const PARTITION_CHANGES = [
  "unclean-election",
  "leaders-moved",
  "leaders-lost",
  "leaders-restored",
  "isr-left",
  "isr-joined",
] as const;

/** The same change to many partitions. `broker` is the old leader, the restored or unclean one, or the ISR's member. */
export interface PartitionsChange {
  readonly kind: (typeof PARTITION_CHANGES)[number];
  readonly broker: number;
  readonly count: number;
  /** The first few, with those of users' topics first. */
  readonly partitions: readonly TopicPartition[];
  /** The new leaders, for `leaders-moved`. */
  readonly to: readonly number[];
}

export type Change =
  | PartitionsChange
  | { readonly kind: "broker"; readonly broker: number; readonly state: BrokerState }
  | { readonly kind: "controller"; readonly broker: number }
  /** `member` is the id, or else the address. `epoch` is null unless it serves. */
  | { readonly kind: "member"; readonly member: string; readonly role: MemberRole; readonly epoch: number | null }
  | { readonly kind: "healthy" }
  /** What a user did to a local node. */
  | { readonly kind: "action"; readonly action: "stop" | "kill" | "start"; readonly node: number };

export type TimelineEvent = Change & { readonly id: number; readonly atMs: number };

const EXAMPLES_MAX = 3;
const EVENTS_MAX = 200;
/** The controller works in batches, so one cause shows in several samples. */
const MERGE_MS = 3000;

/** What happened between two samples, causes before effects. The number of changes does not grow with the partitions. */
export function changesBetween(before: ClusterSample, after: ClusterSample): Change[] {
  const changes: Change[] = [];
  for (const { id, address, role, stats } of after.members) {
    const old = before.members.find((member) => formatAddress(member.address) === formatAddress(address));
    const epoch = stats === null ? null : epochOf(stats.zxid);
    const isReelected = role === "leader" && epoch !== epochOf(old?.stats?.zxid ?? 0n);
    if (old !== undefined && (old.role !== role || isReelected))
      changes.push({ kind: "member", member: id === null ? formatAddress(address) : String(id), role, epoch });
  }
  for (const { id, state } of after.brokers)
    if (state !== (before.brokers.find((broker) => broker.id === id)?.state ?? "down"))
      changes.push({ kind: "broker", broker: id, state });
  if (after.controller !== null && after.controller !== before.controller)
    changes.push({ kind: "controller", broker: after.controller });
  if (after.brokers.some(responds)) pushAll(changes, partitionChanges(before, after));
  for (const [broker, elected] of Map.groupBy(after.uncleanElections ?? [], ({ leader }) => String(leader))) {
    const partitions = usersTopicsFirst(elected)
      .slice(0, EXAMPLES_MAX)
      .map(({ topic, partition }) => ({ topic, partition }));
    changes.push({ kind: "unclean-election", broker: Number(broker), count: elected.length, partitions, to: [] });
  }
  if (healthOf(after).level === "healthy" && healthOf(before).level !== "healthy") changes.push({ kind: "healthy" });
  return changes;
}

function partitionChanges(before: ClusterSample, after: ClusterSample): PartitionsChange[] {
  const old = new Map(before.partitions.map((one) => [partitionName(one), one]));
  const groups = new Map<string, PartitionsChange>();
  for (const { topic, partition, leader, isr } of after.partitions) {
    const was = old.get(partitionName({ topic, partition }));
    // A new partition has neither a leader nor an ISR at first.
    if (was === undefined || (was.leader < 0 && was.isr.length === 0)) continue;
    const note = (kind: PartitionsChange["kind"], broker: number, to: number[] = []): void => {
      const change = { kind, broker, count: 1, partitions: [{ topic, partition }], to };
      const group = groups.get(`${kind} ${broker}`);
      groups.set(`${kind} ${broker}`, group === undefined ? change : merged(group, change));
    };
    if (leader !== was.leader) {
      if (leader < 0) note("leaders-lost", was.leader);
      else if (was.leader < 0) note("leaders-restored", leader);
      else note("leaders-moved", was.leader, [leader]);
    }
    for (const id of was.isr) if (!isr.includes(id)) note("isr-left", id);
    for (const id of isr) if (!was.isr.includes(id)) note("isr-joined", id);
  }
  const order = ({ kind }: PartitionsChange): number => PARTITION_CHANGES.indexOf(kind);
  return [...groups.values()].toSorted((a, b) => order(b) - order(a) || a.broker - b.broker);
}

function merged<T extends PartitionsChange>(first: T, second: PartitionsChange): T {
  return {
    ...first,
    count: first.count + second.count,
    partitions: usersTopicsFirst([...first.partitions, ...second.partitions]).slice(0, EXAMPLES_MAX),
    to: [...new Set([...first.to, ...second.to])].toSorted((a, b) => a - b),
  };
}

/** Adds changes to a timeline, which has its newest event first and holds at most EVENTS_MAX. */
export function withChanges(
  timeline: readonly TimelineEvent[],
  changes: readonly Change[],
  atMs: number,
): readonly TimelineEvent[] {
  const events = [...timeline];
  for (const change of changes) {
    const end = events.findIndex((event) => !("count" in event) || atMs - event.atMs > MERGE_MS);
    const index = events
      .slice(0, end < 0 ? undefined : end)
      .findIndex((event) => "count" in change && event.kind === change.kind && event.broker === change.broker);
    const same = events[index];
    if (same !== undefined && "count" in same && "count" in change) events[index] = merged(same, change);
    else events.unshift({ ...change, id: (events[0]?.id ?? 0) + 1, atMs });
  }
  return events.slice(0, EVENTS_MAX);
}
