import type { Contents } from "../../../backup/check.ts";
import { offsetPath } from "../../../backup/zookeeper-offsets.ts";
import { afterRestore, decodeBackupRecord, encodeBackupRecord } from "../../../../kafka/znodes/backup.ts";
import { encodeConfig } from "../../../../kafka/znodes/config.ts";
import { LEADER_EPOCH_MARGIN } from "../../../../kafka/znodes/generation.ts";
import { paths } from "../../../../kafka/znodes/paths.ts";
import { encodeRestore } from "../../../../kafka/znodes/restore.ts";
import { encodePartitionState, encodeTopic } from "../../../../kafka/znodes/topic.ts";
import { assert, must } from "../../../../lib/assert.ts";
import { maxOf } from "../../../../lib/collections/lists.ts";
import { counted, lineIf, sizeText, someOf } from "../../../../lib/text/wording.ts";
import { nameOf } from "../../../recover/elections.ts";
import type { NewMetadata, NewZnode } from "../../../recover/orders.ts";
import { znodeOwners } from "../../../recover/plan/refusals.ts";
import { makeZxid } from "../../../../zookeeper/protocol/ids.ts";
import { adviceOf, describeDefaults, requireNoRefusal } from "../../plan/describe.ts";
import { planRestore } from "../../plan/plan.ts";
import { NOTHING_ADDED } from "../../plan/steps.ts";
import type { TargetCluster } from "../cluster.ts";
import type { DiskSelection, SourceTopic } from "../selection.ts";
import { surveyOf } from "../survey.ts";
import { accessZnodes } from "./access.ts";
import { planOffsetsTopic } from "./groups.ts";
import { placeLogs, type BrokerPlan } from "./space.ts";
import { layOutTopics, type PlannedTopic } from "./topics.ts";

/** Turns a plan into the logs and znodes that each node writes, without I/O. */

export interface OfflinePlan {
  /** `finish`: an earlier run has copied everything, and written the metadata. `nothing`: it has also installed the logs. */
  readonly kind: "restore" | "finish" | "nothing";
  readonly target: TargetCluster;
  /** These two are the earlier run's, unless the kind is `restore`. */
  readonly selection: string;
  readonly run: string;
  readonly brokers: readonly BrokerPlan[];
  readonly metadata: NewMetadata;
  /** The selected topics and partitions, and of the rest what this run adds. */
  readonly contents: Contents;
  readonly steps: readonly string[];
  readonly warnings: readonly string[];
}

const AFTER_A_RESTORE =
  "To add users, ACLs or quotas to an earlier restore, use --metadata-only. To move a group, use odradek groups reset.";

/** `run` is a random ID. Throws ERR_RESTORE. */
export function planOffline(target: TargetCluster, selection: DiskSelection, run: string, wallMs: number): OfflinePlan {
  if (target.isCommitted || isRestored(target, selection)) return planRemainder(target, selection);
  const plan = planRestore(selection.selected, surveyOf(target, selection.selected, wallMs));
  requireNoRefusal(plan, false, lineIf(target.metadata.restore !== undefined, AFTER_A_RESTORE));
  assert(plan.problems.length === 0, "a restore onto disks is either refused or complete");
  const leaderEpoch = unusedLeaderEpoch(target, selection);
  const topics = [
    ...layOutTopics(target, selection, plan),
    ...planOffsetsTopic(target, selection.topics, leaderEpoch, wallMs),
  ];
  const brokers = placeLogs(
    target.brokers,
    topics.flatMap(({ logs }) => logs),
  );
  const record = encodeRestore({ selection: selection.id, run, epoch: target.nextEpoch });
  const contents = { ...plan.forecast.counts, ...contentsOf(selection) };
  return {
    kind: "restore",
    target,
    selection: selection.id,
    run,
    brokers,
    metadata: {
      ...unchangedMetadata(target),
      znodes: [
        ...topics.flatMap((topic) => topicZnodes(topic, leaderEpoch, target.metadata.controllerEpoch)),
        ...accessZnodes(target, plan),
        ...selection.topics
          .flatMap(({ zookeeperGroups }) => zookeeperGroups)
          .map((one) => ({ path: offsetPath(one), data: String(one.offset) })),
        { path: paths.restore, data: record.toString() },
        ...backupAgeZnodes(target, wallMs),
      ],
      assignments: topics.flatMap(({ name: topic, replicas: all }) =>
        all.map((replicas, partition) => ({ topic, partition, replicas })),
      ),
    },
    contents,
    steps: [...describeDefaults(plan), ...describeSteps(target, selection, brokers, contents)],
    warnings: [...plan.notices, ...topics.flatMap((topic) => topic.warnings), ...adviceOf(plan)],
  };
}

function backupAgeZnodes({ metadata }: TargetCluster, wallMs: number): NewZnode[] {
  const stored = decodeBackupRecord(Buffer.from(metadata.backupRecord ?? ""));
  return stored === undefined
    ? []
    : [{ path: paths.backup, data: encodeBackupRecord(afterRestore(stored, wallMs)).toString() }];
}

/** Whether the last restore was of this selection, and none of its topics has been deleted or has lost its end since. */
function isRestored({ metadata, logs }: TargetCluster, { id, topics }: DiskSelection): boolean {
  if (metadata.restore?.selection !== id) return false;
  const restoredAt = makeZxid(metadata.restore.epoch, 0);
  const lasting = metadata.topics
    .filter(({ created = "" }) => Number.parseInt(created, 10) <= restoredAt)
    .filter(({ name }) => !metadata.deleting.includes(name));
  const names = new Set(lasting.map(({ name }) => name));
  const endOf = (topic: string, partition: number): number => {
    const replicas = logs.get(nameOf({ topic, partition })) ?? [];
    const ends = replicas.map(({ offset }) => offset);
    return maxOf(ends, 0);
  };
  const isWhole = ({ name, partitions }: SourceTopic): boolean =>
    partitions.every(({ endOffset }, partition) => endOf(name, partition) >= endOffset);
  return topics.every((topic) => names.has(topic.name) && isWhole(topic));
}

function planRemainder(target: TargetCluster, selection: DiskSelection): OfflinePlan {
  const earlier = must(target.metadata.restore, "the earlier restore");
  return {
    kind: target.isFenced ? "finish" : "nothing",
    target,
    selection: earlier.selection,
    run: earlier.run,
    brokers: [],
    metadata: unchangedMetadata(target),
    contents: { ...contentsOf(selection), ...NOTHING_ADDED },
    steps: lineIf(target.isFenced, "Finish the restore that was interrupted. It has copied all its records."),
    warnings: [],
  };
}

function unchangedMetadata({ base, metadata, nextEpoch, brokers }: TargetCluster): NewMetadata {
  return {
    base: { name: base.history.name, zxid: base.history.zxid },
    epoch: nextEpoch,
    chroot: metadata.chroot,
    owners: znodeOwners(brokers),
    znodes: [],
    elections: [],
    controllerEpoch: metadata.controllerEpoch,
  };
}

/** It also exceeds the source's epochs, because a client ignores a leader whose epoch is below one that it has stored. */
function unusedLeaderEpoch({ metadata, brokers }: TargetCluster, { topics }: DiskSelection): number {
  const epochs = [
    ...metadata.partitions.map(({ leaderEpoch }) => leaderEpoch),
    ...brokers.flatMap(({ logs }) => logs.map(({ epoch }) => epoch)),
    ...topics.flatMap(({ partitions }) => partitions.map(({ sourceEpoch }) => sourceEpoch)),
  ];
  return maxOf(epochs, 0) + LEADER_EPOCH_MARGIN;
}

/** The states name no leader. The controller elects one from the ISR. */
function topicZnodes({ name, configs, logs }: PlannedTopic, leaderEpoch: number, controllerEpoch: number): NewZnode[] {
  return [
    { path: paths.config("topics", name), data: encodeConfig(new Map(Object.entries(configs))).toString() },
    { path: paths.topic(name), data: encodeTopic({ partitions: new Map(), rest: {} }).toString(), keepsExisting: true },
    ...logs.map(({ log, brokers: isr }) => ({
      path: paths.partitionState(name, log.partition),
      data: encodePartitionState({ leader: -1, isr, leaderEpoch, controllerEpoch }).toString(),
    })),
  ];
}

function contentsOf({ topics }: DiskSelection): Omit<Contents, "users" | "acls" | "quotas"> {
  const partitions = topics.flatMap((topic) => topic.partitions);
  return {
    topics: topics.length,
    partitions: partitions.length,
    records: partitions.reduce((sum, { records }) => sum + records, 0),
    bytes: bytesOf(partitions),
    groups: new Set(
      topics.flatMap(({ groups, zookeeperGroups }) => [...groups, ...zookeeperGroups].map(({ group }) => group)),
    ).size,
  };
}

export function bytesOf(items: readonly { readonly bytes: number }[]): number {
  return items.reduce((sum, { bytes }) => sum + bytes, 0);
}

function describeSteps(
  target: TargetCluster,
  { topics }: DiskSelection,
  brokers: readonly BrokerPlan[],
  { groups, users, acls, quotas }: Contents,
): string[] {
  const names = topics.map(({ name }) => name).toSorted();
  const created = names.filter((name) => !target.partitions.has(name));
  const filled = names.filter((name) => target.partitions.has(name));
  return [
    ...lineIf(created.length > 0, `Create ${counted(created.length, "topic")}: ${someOf(created)}.`),
    ...lineIf(
      filled.length > 0,
      `Fill ${counted(filled.length, "empty topic")}, with the backup's configs: ${someOf(filled)}.`,
    ),
    ...brokers.flatMap(({ broker, replicas }) => {
      const staged = replicas.filter(({ isStaged }) => isStaged).length;
      const line = `Write ${counted(replicas.length, "replica")} (${sizeText(bytesOf(replicas))}) on broker ${broker.id}.`;
      return lineIf(replicas.length > 0, staged === 0 ? line : `${line} An earlier run has copied ${staged} of them.`);
    }),
    `Add the offsets of ${counted(groups, "group")}, and ${counted(users, "user")}, ${counted(acls, "ACL")} and ` +
      `${counted(quotas, "quota")}.`,
  ];
}
