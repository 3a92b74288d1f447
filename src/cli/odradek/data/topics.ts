import type { Command } from "commander";
import { throwIfFailed } from "../../../admin/admin.ts";
import { alterConfigs } from "../../../admin/configs.ts";
import { readExtents } from "../../../admin/partition-extents.ts";
import { ownTopicConfigs } from "../../../admin/retention/topic-configs.ts";
import {
  addPartitions,
  createTopic,
  describeTopics,
  matchesFilter,
  parseReplicaAssignment,
  parseTopicConfigs,
  refuseGrowth,
  selectTopics,
  topicPattern,
  type PartitionFilter,
} from "../../../admin/topics.ts";
import { waitingDeletions } from "../../../admin/waiting-deletions.ts";
import { outcomeText, type TopicDescription } from "../../../kafka/client/admin/cluster-admin.ts";
import type { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { isRetentionSuspended } from "../../../kafka/marks/suspended-retention.ts";
import { UsageError } from "../../../lib/error.ts";
import { SCHEMAS_TOPIC } from "../../../schemas/topic.ts";
import { printText, type AdminIo } from "../../connection/admin-session.ts";
import { suspensionNote } from "../../print/retention.ts";
import { extentLines, partitionLine, topicLine } from "../../print/topics.ts";
import {
  clusterCommand,
  collect,
  positive,
  withCluster,
  type ClusterOptions,
  type RunAdmin,
} from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { addMoveOptions, reachGoal, type MoveOptions, previewGoal } from "../maintenance/moves.ts";
import { dryRunOption, withDryRun } from "../../options/dry-run.ts";
import { must } from "../../../lib/assert.ts";
import { ownTopicsAmong } from "../../../admin/registry-topics.ts";
import { printWrites, readWrites, writesJson, type WritesOptions } from "./topic-writes.ts";
import { addTrim } from "./trim-topic.ts";
import { protectedAmong } from "../../../admin/protection.ts";
import { protectionRefusal } from "../../../kafka/config/protection.ts";
import { confirmHarm, showsHarm, yesOption, type HarmOptions } from "./harm.ts";

export interface ListTopicsOptions extends ClusterOptions {
  readonly internal?: boolean;
}

/** Prints topic names, one per line. */
export async function listTopics(options: ListTopicsOptions, io: AdminIo): Promise<number> {
  const names = (
    await withCluster(options, io, ({ cluster }) =>
      selectTopics(cluster, { matches: () => true, internal: options.internal === true }),
    )
  ).map(({ name }) => name);
  if (options.json === true) io.out(JSON.stringify(names));
  else for (const name of names) io.out(name);
  return ExitCode.ok;
}

export interface DescribeTopicsOptions extends ListTopicsOptions, WritesOptions {
  readonly offsets?: boolean;
  readonly underReplicated?: boolean;
  readonly unavailable?: boolean;
  readonly underMinIsr?: boolean;
  readonly atMinIsr?: boolean;
}

/** Describes the named topics, or all if none is named. Exits with 1 if a named topic does not exist. */
export async function describeNamedTopics(
  names: readonly string[],
  options: DescribeTopicsOptions,
  io: AdminIo,
): Promise<number> {
  const filter = filterOf(options);
  if (options.keys === true && names.length === 0)
    throw new UsageError("--keys reads records, so it needs the name of a topic");
  // Scripts count and cut the lines of Kafka's format, so a pipe gets no others unless it asks.
  const showsExtents = options.offsets ?? options.json ?? io.terminal !== undefined;
  // A script that looks for unhealthy partitions, or reads JSON, takes any further line for a problem.
  const isForReader = filter === undefined && options.json !== true && (names.length > 0 || io.terminal !== undefined);
  const showsWrites = isForReader || options.writes === true || options.keys === true;
  const { selected, extentOf, absent, writes } = await withCluster(options, io, async (admin) => {
    const { cluster, client } = admin;
    const all = await selectTopics(cluster, {
      matches: named(names),
      internal: names.length > 0 || options.internal === true,
    });
    const sorted = (await describeTopics(cluster, all)).toSorted((a, b) => (a.topic.name < b.topic.name ? -1 : 1));
    const matching = sorted.map(({ topic, configs, minIsr }) => ({
      topic,
      configs,
      partitions: topic.partitions.filter(
        (partition) => filter === undefined || matchesFilter(filter, partition, minIsr),
      ),
    }));
    const wanted = matching.flatMap(({ topic, partitions }) =>
      partitions.map(({ index, leader }) => ({ topic: topic.name, partition: index, leader })),
    );
    const found = sorted.map(({ topic }) => topic);
    const [extents, report] = await Promise.all([
      readExtents(client, showsExtents ? wanted : [], options.timeout),
      showsWrites ? readWrites(admin, found, names, options) : undefined,
    ]);
    return { selected: matching, extentOf: extents, absent: await absentTopics(client, names, found), writes: report };
  });
  const shown = selected.map(({ topic, configs, partitions }) => ({
    topic,
    configs,
    partitions: partitions.map((partition) => ({
      ...partition,
      ...extentOf({ topic: topic.name, partition: partition.index }),
    })),
  }));
  if (options.json === true) {
    io.out(
      JSON.stringify(
        shown.map(({ topic: { name, id, internal }, configs, partitions }) => ({
          name,
          id,
          internal,
          configs: Object.fromEntries(configs.map((config) => [config.name, config.value])),
          partitions,
          ...(isRetentionSuspended(ownTopicConfigs(configs)) && { retentionSuspended: true }),
          ...(writes && writesJson(name, writes, options)),
        })),
      ),
    );
  } else {
    for (const { topic, configs, partitions } of shown) {
      if (filter === undefined) printText(io.out, topicLine(topic, { configs }));
      for (const partition of partitions) printText(io.out, partitionLine(topic.name, partition));
      if (showsExtents) for (const line of extentLines(partitions)) io.out(line);
      const own = ownTopicConfigs(configs);
      if (filter === undefined && isRetentionSuspended(own)) io.err(suspensionNote(topic.name, own));
    }
  }
  const isAnyAbsent = reportAbsent(absent, io);
  if (writes !== undefined) printWrites(writes, options, io);
  return isAnyAbsent ? ExitCode.failed : ExitCode.ok;
}

function filterOf({
  underReplicated,
  unavailable,
  underMinIsr,
  atMinIsr,
}: DescribeTopicsOptions): PartitionFilter | undefined {
  const given: PartitionFilter[] = [
    ...(underReplicated === true ? ["under-replicated" as const] : []),
    ...(unavailable === true ? ["unavailable" as const] : []),
    ...(underMinIsr === true ? ["under-min-isr" as const] : []),
    ...(atMinIsr === true ? ["at-min-isr" as const] : []),
  ];
  if (given.length > 1) throw new UsageError(`--${given.join(" and --")} can't be used together`);
  return given[0];
}

export interface CreateTopicOptions extends ClusterOptions {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly replicaAssignment?: string;
  readonly config?: readonly string[];
  readonly ifNotExists?: boolean;
}

export async function createNamedTopic(name: string, options: CreateTopicOptions, io: AdminIo): Promise<number> {
  const { partitions, replicationFactor, replicaAssignment } = options;
  if (replicaAssignment !== undefined && (partitions !== undefined || replicationFactor !== undefined))
    throw new UsageError(
      "--replica-assignment can't be used with --partitions or --replication-factor: it determines both",
    );
  const assignment =
    replicaAssignment === undefined ? undefined : parseReplicaAssignment(replicaAssignment, "--replica-assignment");
  const configs = parseTopicConfigs(options.config ?? [], "--config");
  const created = await withCluster(options, io, ({ cluster }) =>
    createTopic(
      cluster,
      { name, partitions, replicationFactor, assignment, configs },
      { ifNotExists: options.ifNotExists === true },
    ),
  );
  if (options.json === true) io.out(JSON.stringify({ name, created }));
  else io.out(created ? `created topic ${name}` : `topic ${name} already exists`);
  return ExitCode.ok;
}

export interface DeleteTopicsOptions extends ClusterOptions, HarmOptions {
  readonly ifExists?: boolean;
  readonly regex?: boolean;
}

/** Exits with 1 if a topic does not exist, could not be deleted, or keeps its name until a broker returns. */
export async function deleteTopics(
  names: readonly string[],
  options: DeleteTopicsOptions,
  io: AdminIo,
): Promise<number> {
  const { dryRun = false } = options;
  const patterns = options.regex === true ? names.map((text) => topicPattern(text, "the pattern")) : undefined;
  return withCluster(options, io, async (admin) => {
    const { cluster, client } = admin;
    const matching = await selectTopics(cluster, {
      matches: patterns === undefined ? named(names) : (name) => patterns.some((pattern) => pattern.test(name)),
      internal: true,
    });
    const { own: spared, unchecked } = await ownTopicsAmong(admin, patterns === undefined ? [] : matching);
    for (const name of spared)
      io.err(`kept topic ${name}, which belongs to the cluster or a schema registry: a pattern never deletes it`);
    const found = matching.filter(({ name }) => !spared.has(name));
    const wanted = found.map(({ name }) => name).filter((name) => !unchecked.has(name));
    const guarded = await protectedAmong(cluster, showsHarm(options) ? wanted : []);
    const deletable = wanted.filter((name) => !guarded.has(name));
    await confirmHarm(
      admin,
      deletable.map((topic) => ({ kind: "delete", topic })),
      options,
      io,
    );
    const outcomes = dryRun || deletable.length === 0 ? undefined : await cluster.deleteTopics(deletable);
    const accepted = found.filter(({ name }) => outcomes?.get(name)?.code === ErrorCode.NONE);
    const waiting = await waitingDeletions(admin, accepted);
    const results = found
      .map(({ name }) => {
        if (waiting.has(name)) return { name, error: waiting.get(name) };
        if (unchecked.has(name))
          return {
            name,
            error: "it can't be read, and may belong to a schema registry. Give its name without --regex",
          };
        if (guarded.has(name)) return { name, error: protectionRefusal(name, "it can't be deleted") };
        const outcome = outcomes && must(outcomes.get(name), `the result for topic ${name}`);
        return {
          name,
          error: outcome === undefined || outcome.code === ErrorCode.NONE ? undefined : outcomeText(outcome),
        };
      })
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
    if (options.json === true) io.out(JSON.stringify(results.map((result) => withDryRun(result, options))));
    for (const { name, error } of results) {
      if (waiting.has(name)) io.err(`topic ${name} is closed to clients, but ${error}`);
      else if (error !== undefined) io.err(`topic ${name} can't be deleted: ${error}`);
      else if (options.json !== true) io.out(`${dryRun ? "would delete" : "deleted"} topic ${name}`);
      if (name === SCHEMAS_TOPIC && accepted.some((one) => one.name === name))
        io.err(
          `warning: ${name} held the schema registry's schemas. Restore it before anything is registered: a registry ` +
            "that starts without it gives the same ids to other schemas, and existing records are then decoded wrongly",
        );
    }
    const absent =
      patterns === undefined
        ? reportAbsent(
            (await absentTopics(client, names, found)).filter(({ isDenied }) => isDenied || options.ifExists !== true),
            io,
          )
        : options.ifExists !== true && none(names, found, io);
    return absent || results.some(({ error }) => error !== undefined) ? ExitCode.failed : ExitCode.ok;
  });
}

export interface AlterTopicOptions extends MoveOptions, HarmOptions {
  readonly replicationFactor?: number;
  readonly partitions?: number;
  readonly set?: readonly string[];
  readonly unset?: readonly string[];
}

/** Changes the configs first, then the replication factor, then adds partitions. */
export async function alterTopic(name: string, options: AlterTopicOptions, io: AdminIo): Promise<number> {
  const { partitions: count, replicationFactor: factor, unset = [], dryRun = false } = options;
  const set = parseTopicConfigs(options.set ?? [], "--set");
  if (count === undefined && factor === undefined && set.size === 0 && unset.length === 0)
    throw new UsageError("nothing to change: specify --partitions, --replication-factor, --set or --unset");
  if (factor === undefined && (options.throttle ?? options.ignoreRacks) !== undefined)
    throw new UsageError("--throttle, --no-throttle and --ignore-racks need --replication-factor");
  if (count !== undefined) refuseGrowth([name]);
  return withCluster(options, io, async (admin) => {
    const { cluster } = admin;
    const found = await selectTopics(cluster, { matches: named([name]), internal: true });
    if (reportAbsent(await absentTopics(admin.client, [name], found), io)) return ExitCode.failed;
    if (set.size > 0 || unset.length > 0) {
      const resource = { type: "topic", name } as const;
      if (showsHarm(options)) await alterConfigs(cluster, resource, { set, unset }, { validateOnly: true });
      await confirmHarm(admin, [{ kind: "configs", topic: name, set, unset }], options, io);
      if (!dryRun) await alterConfigs(cluster, resource, { set, unset });
    }
    if (factor !== undefined) {
      await (dryRun ? previewGoal : reachGoal)(admin, { kind: "replication-factor", topic: name, factor }, options, io);
      const minIsr = (await describeTopics(cluster, found))[0]?.minIsr ?? 1;
      if (minIsr > factor)
        io.err(
          `min.insync.replicas is ${minIsr}, more than the topic has replicas, so Apache Kafka would refuse writes ` +
            `with acks=all. Lower it with --set min.insync.replicas=${Math.max(1, factor - 1)}`,
        );
    }
    if (count !== undefined)
      for (const outcome of (await addPartitions(cluster, found, { count, validateOnly: dryRun })).values())
        throwIfFailed(outcome);
    const changes = {
      name,
      ...(count !== undefined && { partitions: count }),
      ...(factor !== undefined && { replicationFactor: factor }),
      set: Object.fromEntries(set),
      unset,
    };
    if (options.json === true) io.out(JSON.stringify(withDryRun(changes, options)));
    else io.out(`${dryRun ? "would change" : "changed"} topic ${name}`);
    return ExitCode.ok;
  });
}

/** An empty list matches every name. */
function named(names: readonly string[]): (name: string) => boolean {
  const wanted = new Set(names);
  return (name) => wanted.size === 0 || wanted.has(name);
}

interface AbsentTopic {
  readonly name: string;
  readonly isDenied: boolean;
}

/** A listing leaves out the topics that the user may not see, but a request by name tells the two cases apart. */
async function absentTopics(
  client: KafkaClient,
  names: readonly string[],
  found: readonly TopicDescription[],
): Promise<AbsentTopic[]> {
  const existing = new Set(found.map(({ name }) => name));
  const absent = names.filter((name) => !existing.has(name));
  const told = absent.length === 0 ? [] : (await client.metadata(absent)).topics;
  const denied = new Set(
    told.filter(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED).map(({ name }) => name),
  );
  return absent.map((name) => ({ name, isDenied: denied.has(name) }));
}

function reportAbsent(absent: readonly AbsentTopic[], { err }: AdminIo): boolean {
  for (const { name, isDenied } of absent)
    err(
      isDenied
        ? `not authorized to describe topic ${name}: this user needs an ACL that allows Describe on it`
        : `topic ${name} does not exist: see odradek topics list`,
    );
  return absent.length > 0;
}

function none(patterns: readonly string[], found: readonly TopicDescription[], { err }: AdminIo): boolean {
  if (found.length === 0) err(`no topic matches ${patterns.join(", ")}`);
  return found.length === 0;
}

export function addTopics(program: Command, directory: string, run: RunAdmin): void {
  const topics = program.command("topics").description("list, create, describe, alter, trim or delete topics");
  clusterCommand(topics, "list", "list topics", directory)
    .option("--internal", "include internal topics")
    .action((options: ListTopicsOptions) => run((io) => listTopics(options, io)));
  clusterCommand(topics, "create <name>", "create a topic", directory)
    .option("-p, --partitions <n>", "number of partitions (default: the broker's num.partitions)", positive)
    .option(
      "-r, --replication-factor <n>",
      "replicas per partition (default: the broker's default.replication.factor)",
      positive,
    )
    .option("--replica-assignment <ids>", "broker ids for each partition in order, e.g. 1:2,2:3")
    .option("-c, --config <name=value>", "set a topic config; repeatable", collect)
    .option("--if-not-exists", "do not fail if the topic already exists")
    .action((name: string, options: CreateTopicOptions) => run((io) => createNamedTopic(name, options, io)));
  clusterCommand(topics, "describe [name...]", "show the configs, partitions, offsets and sizes of topics", directory)
    .option("--internal", "include internal topics")
    .option("--offsets", "show offsets and sizes even if the output is not a terminal")
    .option("--writes", "show each partition's share of the recent writes, and the latest refused writes")
    .option("--keys", "show the most frequent keys among the newest records of the busiest partition")
    .option("--under-replicated", "show only partitions with out-of-sync replicas")
    .option("--unavailable", "show only partitions without a leader")
    .option("--under-min-isr", "show only partitions whose ISR is smaller than min.insync.replicas")
    .option("--at-min-isr", "show only partitions whose ISR size equals min.insync.replicas")
    .action((names: readonly string[], options: DescribeTopicsOptions) =>
      run((io) => describeNamedTopics(names, options, io)),
    );
  clusterCommand(topics, "delete <name...>", "delete topics", directory)
    .option("--if-exists", "do not fail if a topic does not exist")
    .option("--regex", "treat each name as a regular expression that must match the whole topic name")
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((names: readonly string[], options: DeleteTopicsOptions) => run((io) => deleteTopics(names, options, io)));
  addMoveOptions(clusterCommand(topics, "alter <name>", "add partitions, or change replicas or configs", directory))
    .option("-p, --partitions <n>", "new total number of partitions", positive)
    .option(
      "-r, --replication-factor <n>",
      "new number of replicas per partition; waits until they are in sync",
      positive,
    )
    .option("--set <name=value>", "set a topic config; repeatable", collect)
    .option("--unset <name>", "reset a topic config to its default; repeatable", collect)
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((name: string, options: AlterTopicOptions) => run((io) => alterTopic(name, options, io)));
  addTrim(topics, directory, run);
}
