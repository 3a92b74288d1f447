import type { Broker } from "../../src/kafka/broker/broker.ts";
import type { ConsumerGroup } from "../../src/kafka/coordinators/group/consumer/consumer-group.ts";
import { memberRecord, storedGroup } from "../../src/kafka/coordinators/group/consumer/storage.ts";
import type { LoadedMember } from "../../src/kafka/coordinators/group/consumer/types.ts";
import { GroupLoad } from "../../src/kafka/coordinators/group/group-load.ts";
import type { LoadedGroup, StoredGroup } from "../../src/kafka/coordinators/group/types.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { GROUP_METADATA_TOPIC } from "../../src/kafka/protocol/internal-topics.ts";
import { BATCH_HEADER_BYTES } from "../../src/kafka/records/batch.ts";
import { Violation } from "../zookeeper/violation.ts";
import { endOf, isOffsetsLog, type StoredLog } from "./stored-logs.ts";

// Checks the logs of __consumer_offsets. Invariants:
// 1. Every record can be decoded.
// 2. All replicas of a partition replay to the same state, however differently they are compacted.
// 3. A coordinator's state in memory equals the replay of its log.
// 4. Compaction keeps each log close to the size of its live records.

/** Replays a replica of an offsets partition into a sorted map, with one entry per group, member record and offset. */
export function fold(log: StoredLog): ReadonlyMap<string, string> {
  const load = new GroupLoad();
  for (const { at, size } of log.batches) load.batch(log.bytes, at, size);
  if (load.problems > 0)
    throw new Violation(
      "group records can be decoded",
      `${log.broker} has ${load.problems} undecodable records in ${log.name}: ${load.firstProblem}`,
    );
  return linesOf(load.finish());
}

function linesOf(groups: readonly LoadedGroup[]): ReadonlyMap<string, string> {
  const lines = new Map<string, string>();
  for (const { groupId, group, offsets, transactional, members = [] } of groups) {
    if (group !== undefined) lines.set(groupId, describe(group));
    for (const [id, { subscription, assignment }] of members) {
      if (subscription !== undefined)
        lines.set(`${groupId} ${id} subscription`, `${subscription.instanceId} ${subscription.topicNames.join()}`);
      if (assignment !== undefined) {
        const held = [assignment.assigned, assignment.revoking].map((part) =>
          part
            .flatMap(({ topic, epoch, partitions }) => partitions.map((one) => `${topic}-${one}@${epoch}`))
            .toSorted(),
        );
        lines.set(`${groupId} ${id} assignment`, `${assignment.epoch} ${held.join(" revoking ")}`);
      }
    }
    for (const { topic, partition, committed } of offsets)
      lines.set(`${groupId} ${partitionName(topic, partition)}`, JSON.stringify(committed));
    if (transactional.length > 0) lines.set(`${groupId} in transactions`, String(transactional.length));
  }
  return new Map([...lines].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function describe({ generation, protocolType, protocolName, leaderId, members }: StoredGroup): string {
  const each = members.map(
    ({ memberId, instanceId, subscription, assignment }) =>
      `${memberId}/${instanceId}/${subscription.toString("hex")}/${assignment.toString("hex")}`,
  );
  return `${protocolType} ${generation} ${protocolName} ${leaderId} ${each.toSorted().join(" ")}`;
}

/**
 * Invariant 2. A replica may keep a deleted entry if the tombstone was compacted away while the replica
 * was being filled, or if it stopped before the entry expired.
 */
export function checkReplicas(
  replicas: readonly ReadonlyMap<string, StoredLog>[],
  { deletionsMayBeMissed = false }: { readonly deletionsMayBeMissed?: boolean } = {},
): void {
  const names = new Set(replicas.flatMap((logs) => [...logs.keys()].filter(isOffsetsLog)));
  for (const name of names) {
    const [first, ...others] = replicas.flatMap((logs) => logs.get(name) ?? []);
    if (first === undefined) continue;
    const model = fold(first);
    const mayMiss = deletionsMayBeMissed || others.some((other) => endOf(other) !== endOf(first));
    const isExcused = (_key: string, one: string | undefined, another: string | undefined): boolean =>
      mayMiss && (one === undefined || another === undefined);
    for (const other of others)
      compare(
        `${first.broker}'s and ${other.broker}'s ${name}`,
        "replicas agree on group state",
        model,
        fold(other),
        isExcused,
      );
  }
}

/** Invariant 4. Describes a log that is much larger than its live records plus its last segments, if any. */
export function uncompacted(
  replicas: readonly ReadonlyMap<string, StoredLog>[],
  segmentBytes: number,
): string | undefined {
  for (const log of replicas.flatMap((logs) => [...logs.values()])) {
    if (!isOffsetsLog(log.name)) continue;
    const live = [...fold(log)].reduce((sum, [key, line]) => sum + BATCH_HEADER_BYTES + key.length + line.length, 0);
    if (log.bytes.length > 4 * live + 3 * segmentBytes)
      return `${log.broker} has ${log.bytes.length} bytes of ${log.name}, of which about ${live} are live`;
  }
  return undefined;
}

/**
 * Invariant 3. A commit that timed out in the coordinator has an unknown outcome: it may be in the log, and reaches
 * memory only with the next load, as with GroupMetadata.failPendingOffsetWrite. A classic group whose empty generation
 * could not be appended keeps its previous generation in the log, as with GroupCoordinator.onCompleteJoin.
 */
export function checkCoordinators(
  brokers: readonly { readonly broker: Broker; readonly logs: ReadonlyMap<string, StoredLog> }[],
  isUnknown: (groupAndPartition: string, number: number) => boolean = () => false,
  isUnstored: (group: string, generation: number) => boolean = () => false,
): number {
  let compared = 0;
  for (const { broker, logs } of brokers) {
    for (const partition of broker.groups.core.ownedPartitions) {
      const log = logs.get(partitionName(GROUP_METADATA_TOPIC, partition));
      if (log === undefined) throw new Violation("a coordinator has a log", `no log for partition ${partition}`);
      compare(
        `${log.broker}'s memory and log of ${log.name}`,
        "a coordinator's state matches its log",
        linesOf(inMemory(broker, partition)),
        fold(log),
        (key, known, logged) => {
          const group = [...broker.groups.core.groups()].find(({ id }) => id === key);
          if (group?.kind === "classic") return group.members.size === 0 && isUnstored(key, group.generation);
          // The numbers may be equal, because clients retry a commit that got no response.
          return (
            logged !== undefined &&
            numberOf(logged) >= (known === undefined ? -1 : numberOf(known)) &&
            isUnknown(key, numberOf(logged))
          );
        },
      );
      compared += 1;
    }
  }
  return compared;
}

function inMemory(broker: Broker, partition: number): LoadedGroup[] {
  const loaded: LoadedGroup[] = [];
  for (const group of broker.groups.core.groups()) {
    if (group.home.partition !== partition) continue;
    const offsets = [...group.offsets.entries()].flatMap(({ topic, partition: of, committed, appendedOffset }) =>
      committed === undefined ? [] : [{ topic, partition: of, committed, appendedOffset }],
    );
    const common = { groupId: group.id, offsets, transactional: [] };
    if (group.kind === "consumer") loaded.push({ ...common, group: storedGroup(group), members: membersOf(group) });
    else if (group.kind === "classic")
      loaded.push({
        ...common,
        group: group.generation === 0 ? undefined : group.stored(({ assignment }) => assignment),
      });
  }
  return loaded;
}

function membersOf(consumer: ConsumerGroup): Map<string, LoadedMember> {
  const valueOf = (id: string, kind: keyof LoadedMember) => [kind, memberRecord(consumer, kind, id).value] as const;
  return new Map(
    Array.from(consumer.members.keys(), (id) => [
      id,
      Object.fromEntries([valueOf(id, "subscription"), valueOf(id, "assignment")]),
    ]),
  );
}

/** The commit number in an offset entry, or NaN for any other entry. */
function numberOf(line: string): number {
  const { metadata } = line.startsWith("{") ? (JSON.parse(line) as { metadata: string }) : { metadata: "none" };
  return Number(metadata);
}

function compare(
  what: string,
  rule: string,
  one: ReadonlyMap<string, string>,
  other: ReadonlyMap<string, string>,
  isExcused: (key: string, one: string | undefined, other: string | undefined) => boolean = () => false,
): void {
  for (const key of new Set([...one.keys(), ...other.keys()])) {
    if (one.get(key) !== other.get(key) && !isExcused(key, one.get(key), other.get(key)))
      throw new Violation(
        rule,
        `${what} differ in ${key}: ${one.get(key) ?? "nothing"} and ${other.get(key) ?? "nothing"}`,
      );
  }
}
