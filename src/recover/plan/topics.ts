import type { TopicCopy } from "../../backup/format/manifest.ts";
import { isOtherTopic } from "../../kafka/log/files/topic-identity.ts";
import { encodeConfig } from "../../kafka/znodes/config.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { topicId } from "../../kafka/znodes/topic-id.ts";
import { encodeTopic } from "../../kafka/znodes/topic.ts";
import { must } from "../../lib/assert.ts";
import { counted } from "../../lib/text/wording.ts";
import { SCHEMAS_TOPIC } from "../../schemas/topic.ts";
import { ascending, filled, grouped, listing, mostComplete, rotated } from "../elections.ts";
import type { Backup, Election, HostOf, NewZnode, Plan } from "../orders.ts";
import { refusal, type BrokerReport, type BrokerSettings, type Metadata, type StoredLog } from "../report.ts";
import { describeCuts } from "./cuts.ts";

/** Works out every partition's replicas and leader, and the topics that ZooKeeper lacks. */

/** A directory such as `copy-20261228` must not become a topic with that many partitions. */
const MISSING_PARTITIONS_MAX = 1000;
const KEEP_ALL = { "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1" };

export interface TopicInputs {
  readonly clusterId: string;
  /** The identity of a log that names another creation of /cluster/id proves nothing. */
  readonly clusterCreated: string | undefined;
  readonly survivors: readonly BrokerReport[];
  readonly settings: BrokerSettings;
  readonly metadata: Metadata | undefined;
  /** It is missing or out of date, so it does not tell what the lost disks had. */
  readonly isMetadataIncomplete: boolean;
  readonly backup: Backup | undefined;
  /** The brokers that will start, with or without data. */
  readonly present: readonly number[];
  /** Those, and the lost ones that may be replaced later. */
  readonly future: readonly number[];
  readonly lost: readonly number[];
  readonly hostOf: HostOf | undefined;
  readonly leaderEpoch: number;
}

export interface TopicPlan extends Pick<Plan, "steps" | "losses" | "advice"> {
  readonly znodes: readonly NewZnode[];
  readonly elections: readonly Election[];
  /** The topics whose configs and ACLs nothing tells. */
  readonly unknown: readonly string[];
}

type Replica = StoredLog & { readonly broker: number };
type Known = Metadata["partitions"][number];

interface Topic {
  readonly name: string;
  readonly logs: readonly Replica[];
  readonly partitions: readonly { readonly logs: readonly Replica[]; readonly known: Known | undefined }[];
  readonly replicationFactor: number;
  readonly isRebuilt: boolean;
  readonly created: string | undefined;
  /** Undefined if unknown. */
  readonly configs: Readonly<Record<string, string>> | undefined;
}

export function planTopics(inputs: TopicInputs): TopicPlan {
  const { survivors, metadata, backup } = inputs;
  const onDisk = grouped(
    survivors.flatMap(({ id, logs }) => logs.map((log) => ({ ...log, broker: id }))),
    (log) => log.topic,
  );
  const known = grouped(metadata?.partitions ?? [], ({ topic }) => topic);
  const creations = new Map(metadata?.topics.map(({ name, created }) => [name, created]));
  const copies = new Map(
    backup?.manifest.topics.filter((one) => one.retiredMs === undefined).map((one) => [one.name, one]),
  );
  const topics = [...new Set([...onDisk.keys(), ...known.keys()])].toSorted().map((name) =>
    topicOf(inputs, name, onDisk.get(name) ?? [], {
      partitions: known.get(name) ?? [],
      created: creations.get(name),
      copy: copies.get(name),
    }),
  );
  const outcomes = topics.flatMap((topic, index) =>
    topic.partitions.map((_, partition) => outcomeOf(inputs, topic, partition, index + partition)),
  );
  const rebuilt = topics.filter(({ isRebuilt }) => isRebuilt);
  const unknown = rebuilt.filter(({ configs }) => configs === undefined);
  // A retention that was raised after the history ended would delete records, and even a backup may be older.
  const doubted = (inputs.isMetadataIncomplete ? (metadata?.topics ?? []) : []).filter(
    ({ name }) => !isInternal(name, inputs.settings) && !rebuilt.some((one) => one.name === name),
  );
  const names = (some: readonly Topic[]): string[] => some.map(({ name }) => name);
  const hasUnknownCuts = inputs.isMetadataIncomplete && hasLostDisks(inputs);
  const cut = describeCuts(
    outcomes
      .filter(({ best, isBehind }) => best === undefined || isBehind)
      .map(({ election, best }) => ({ ...election, offset: best?.offset })),
    hasUnknownCuts,
  );
  return {
    znodes: [
      ...rebuilt.flatMap(({ name, logs, created, configs = KEEP_ALL }) => [
        {
          path: paths.topic(name),
          data: encodeTopic({ partitions: new Map(), rest: idFields(logs) }).toString(),
          created,
        },
        configZnode(name, configs),
      ]),
      ...doubted.map(({ name, configs }) => configZnode(name, { ...configs, ...KEEP_ALL })),
    ],
    elections: outcomes.map(({ election }) => election),
    unknown: names(unknown),
    steps: [
      ...listing(
        "Rebuild topics",
        "topic",
        rebuilt.map(({ name, partitions }) => `${name} with ${counted(partitions.length, "partition")}`),
      ),
      `Make the most complete replica the leader of each partition (${outcomes.length}). The others copy from it.`,
    ],
    losses: [
      ...(hasUnknownCuts
        ? [
            "Any topics, last partitions of topics and latest records that only the lost disks had. Nothing is left that lists them.",
          ]
        : []),
      ...cut.losses,
      ...listing(
        "RECORDS that the backup's retention or compaction deletes after the start, with no copy. If you have changed " +
          "these since the backup to keep more, leave out --backup",
        "topic",
        rebuilt.flatMap((topic) => deletionsOf(topic, inputs.settings)),
      ),
      ...listing(
        "The configs of topics, which keep all their records until you set them again",
        "topic",
        names(unknown),
      ),
      ...listing(
        "The retention and cleanup.policy of topics, which may have changed since. They keep all their records until you " +
          "set these again. They last had the defaults, or the values shown",
        "topic",
        doubted.map(({ name, configs = {} }) => {
          const former = Object.entries(configs).filter(([key]) => Object.hasOwn(KEEP_ALL, key));
          return former.length === 0 ? name : `${name} (${former.map((entry) => entry.join("=")).join(" ")})`;
        }),
      ),
    ],
    advice: [
      ...cut.advice,
      ...(unknown.length + doubted.length > 0
        ? ['Set retention before the disks fill: "odradek topics alter TOPIC --set retention.ms=MS".']
        : []),
      ...listing(
        "Set cleanup.policy=compact where the logs show compaction",
        "topic",
        names(unknown.filter(({ logs }) => logs.some((log) => log.wasCompacted))),
      ),
      ...listing(
        "Check the replication factors, which may have been higher with the lost disks",
        "topic",
        hasLostDisks(inputs)
          ? names(
              unknown.filter(
                (one) => one.replicationFactor < new Set(inputs.future.map((id) => inputs.hostOf?.(id) ?? id)).size,
              ),
            )
          : [],
      ),
      ...listing("Raise the replication factor again once there are more brokers", "topic", [
        ...new Set(outcomes.filter(({ isNarrowed }) => isNarrowed).map(({ election }) => election.topic)),
      ]),
      ...listing(
        "Run odradek restore for what only the backup has",
        "topic",
        [...copies.keys()].filter((name) => !onDisk.has(name)),
      ),
    ],
  };
}

/** Of several `CZXID@CTIME`. */
export function newest(creations: readonly (string | undefined)[]): string | undefined {
  const timeOf = (created: string): number => Number(created.split("@")[1]);
  return [...new Set(creations)].filter((one) => one !== undefined).toSorted((a, b) => timeOf(b) - timeOf(a))[0];
}

function configZnode(topic: string, configs: Readonly<Record<string, string>>): NewZnode {
  return { path: paths.config("topics", topic), data: encodeConfig(new Map(Object.entries(configs))).toString() };
}

function isInternal(name: string, { internalTopics }: BrokerSettings): boolean {
  return name === SCHEMAS_TOPIC || internalTopics.some((one) => one.name === name);
}

function hasLostDisks({ lost, survivors }: TopicInputs): boolean {
  return lost.length > 0 || survivors.some(({ emptyDirectories }) => emptyDirectories.length > 0);
}

function idFields(logs: readonly Replica[]): Record<string, string | number> {
  const id = logs.find((log) => log.topicId !== undefined)?.topicId;
  return id === undefined ? {} : { version: 3, topic_id: id };
}

/**
 * A rebuilt topic gets the identity that its newest log names. So its id stays, and the brokers still recognize the logs
 * of an earlier topic of that name, and set them aside.
 */
function topicOf(
  inputs: TopicInputs,
  name: string,
  found: readonly Replica[],
  stored: {
    readonly partitions: readonly Known[];
    readonly created: string | undefined;
    readonly copy: TopicCopy | undefined;
  },
): Topic {
  const { clusterId, clusterCreated: cluster, settings } = inputs;
  const created = newest([
    stored.created,
    ...found.map(({ identity }) => (identity?.cluster === cluster ? identity?.topic : undefined)),
  ]);
  const logs = found.filter(
    ({ identity }) => !isOtherTopic(identity, { cluster: cluster ?? "", topic: created ?? "" }),
  );
  const isRebuilt = stored.partitions.length === 0 || created !== stored.created;
  const known = new Map(isRebuilt ? [] : stored.partitions.map((one) => [one.partition, one]));
  const id = created === undefined ? undefined : topicId(clusterId, name, Number.parseInt(created, 10), idFields(logs));
  const copy = id === undefined || (stored.copy?.topicId ?? id) === id ? stored.copy : undefined;
  const internal = settings.internalTopics.find((one) => one.name === name);
  const byPartition = grouped(logs, ({ partition }) => String(partition));
  const seen = ascending([...known.keys(), ...logs.map(({ partition }) => partition)]);
  const last = seen.at(-1) ?? 0;
  if (last - seen.length >= MISSING_PARTITIONS_MAX)
    throw refusal(
      `broker ${byPartition.get(String(last))?.[0]?.broker} has the directory ${name}-${last}, but over ${MISSING_PARTITIONS_MAX} ` +
        "partitions before it are on no disk. If it is not a partition, move it out of log.dirs",
    );
  // Groups and transactional ids are hashed over the count, and the disks show all of it unless some are missing.
  const configured = hasLostDisks(inputs) || seen.length <= last ? internal?.numPartitions : undefined;
  const count = Math.max(last + 1, isRebuilt ? (configured ?? copy?.partitions.length ?? 0) : 0);
  const widest = [...byPartition.values()].reduce((most, { length }) => Math.max(most, length), 1);
  const usual = name === SCHEMAS_TOPIC ? settings.internalTopics[0] : settings;
  return {
    name,
    logs,
    isRebuilt,
    created,
    partitions: Array.from({ length: count }, (_, index) => ({
      logs: byPartition.get(String(index)) ?? [],
      known: known.get(index),
    })),
    replicationFactor:
      known.get(0)?.replicas.length ?? Math.max(widest, (internal ?? copy ?? usual)?.replicationFactor ?? 1),
    configs:
      internal?.configs ??
      (copy && configsOf(copy, settings)) ??
      (name === SCHEMAS_TOPIC ? { "cleanup.policy": "compact" } : undefined),
  };
}

/** A default that differs from the broker's file was a dynamic one, which is lost too. */
function configsOf({ configs, inherited }: TopicCopy, { retention }: BrokerSettings): Record<string, string> {
  const pinned = Object.entries(KEEP_ALL)
    .map(([key, safe]) => [key, inherited[key] ?? safe] as const)
    .filter(([key, value]) => value !== retention[key]);
  return Object.fromEntries([
    ...pinned,
    ...Object.entries(configs).filter(([key]) => !key.endsWith(".throttled.replicas")),
  ]);
}

/** The topic's name with the configs that delete records, if a backup gave it any. */
function deletionsOf({ name, configs }: Topic, settings: BrokerSettings): string[] {
  if (configs === undefined || isInternal(name, settings)) return [];
  const deleting = Object.entries(KEEP_ALL).flatMap(([key, safe]) => {
    const value = configs[key] ?? settings.retention[key] ?? safe;
    return value === safe ? [] : `${key}=${value}`;
  });
  return deleting.length === 0 ? [] : [`${name} (${deleting.join(" ")})`];
}

interface Outcome {
  readonly election: Election;
  readonly best: Replica | undefined;
  /** No replica that was in sync is left, or another one has committed records beyond the end of the best. */
  readonly isBehind: boolean;
  readonly isNarrowed: boolean;
}

/** A disk whose generation is behind ZooKeeper's may be an older copy. */
function isIntact(
  { survivors, metadata }: TopicInputs,
  { broker, isDamaged, offset, highWatermark }: Replica,
): boolean {
  const generation = survivors.find(({ id }) => id === broker)?.generation ?? 0;
  return !isDamaged && offset >= highWatermark && generation >= (metadata?.generations[broker] ?? 0);
}

/** `turn` spreads leaders and new replicas over the brokers. */
function outcomeOf(inputs: TopicInputs, topic: Topic, partition: number, turn: number): Outcome {
  const { present, future, lost, leaderEpoch, hostOf = (id) => id } = inputs;
  const { logs, known } = must(topic.partitions[partition], "partition");
  const holders = ascending(logs.map(({ broker }) => broker));
  const former =
    known?.replicas ?? rotated(filled(holders, rotated(lost, turn), topic.replicationFactor, hostOf), turn);
  const preferred = [...new Set([...former, ...holders])].flatMap((id) => logs.filter(({ broker }) => broker === id));
  const inSync = logs.filter((log) => known?.isr.includes(log.broker) === true && isIntact(inputs, log));
  // The ISR says nothing against a log that continues an in-sync one, or that may have joined it since.
  const eligible = preferred.filter(
    ({ epoch }) =>
      inSync.every((one) => one.epoch < 0) ||
      inSync.some((one) => one.epoch === epoch) ||
      epoch >= (known?.leaderEpoch ?? 0),
  );
  const rank = (log: Replica): number => Number(log.isDamaged) - Number(inSync.includes(log));
  const best = mostComplete(eligible.toSorted((a, b) => rank(a) - rank(b)));
  // An empty leader would wait for any replica that does not start.
  const allowed = best === undefined ? present : future;
  // The best log may have moved to another broker of its host since the metadata was written.
  const isDisplaced = (id: number): boolean =>
    best !== undefined && id !== best.broker && hostOf(id) === hostOf(best.broker);
  const kept = new Set([
    ...former.filter((id) => allowed.includes(id) && !isDisplaced(id)),
    ...(best === undefined ? [] : [best.broker]),
  ]);
  const replicas = filled([...kept], rotated(allowed, turn), former.length || topic.replicationFactor, hostOf);
  return {
    election: {
      topic: topic.name,
      partition,
      replicas,
      leader: best?.broker ?? must(replicas[0], "replica"),
      leaderEpoch,
    },
    best,
    isBehind:
      (known !== undefined && inSync.length === 0) ||
      logs.some((log) => Math.min(log.offset, log.highWatermark) > (best?.offset ?? 0)),
    isNarrowed: replicas.length < former.length,
  };
}
