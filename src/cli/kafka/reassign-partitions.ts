import { throwIfFailed, type Admin } from "../../admin/admin.ts";
import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import { sameReplicas } from "../../admin/rebalance/layout.ts";
import type { Move } from "../../admin/rebalance/plan.ts";
import { moveOf, readLayout } from "../../admin/rebalance/survey.ts";
import { brokerResource, rateKey, replicasKey, SIDES, throttledReplicas } from "../../admin/rebalance/throttle.ts";
import type { ConfigResource, AdminOutcome } from "../../kafka/client/admin/cluster-admin.ts";
import {
  alterReassignments,
  listReassignments,
  type ReassignmentFailure,
} from "../../kafka/client/admin/reassignments.ts";
import { placeReplicas } from "../../kafka/controller/assignment.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { exceptionMessage } from "../print/java-errors.ts";
import { CONNECTION_OR_ZOOKEEPER_SPECS, sessionOptions } from "./admin-connection.ts";
import { GivenOptions } from "./jopt.ts";
import { commaList, exactlyOne, fileOption } from "./options.ts";
import { readAssignmentFile, readTopicsFile, type Assignment } from "./partitions-file.ts";
import { directoryMoves, directoryStates, startDirectoryMoves } from "./reassign-log-dirs.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";

/** kafka-reassign-partitions.sh. Source: core/…/admin/ReassignPartitionsCommand.scala of Apache Kafka 2.7.1. */

const FILE = "reassignment-json-file";
const LOG_DIR_THROTTLE = "replica-alter-log-dirs-throttle";
const LOG_DIR_RATE_KEY = "replica.alter.log.dirs.io.max.bytes.per.second";
const LOG_DIR_TIMEOUT_MS = 10_000;

const SCRIPT: Script = {
  name: "kafka-reassign-partitions.sh",
  specs: [
    ...CONNECTION_OR_ZOOKEEPER_SPECS,
    { name: "generate", arg: "none", help: "Print an assignment of topics to brokers, without applying it." },
    { name: "execute", arg: "none", help: "Start the reassignment in the file." },
    { name: "verify", arg: "none", help: "Show the state of the reassignment, and remove throttles once it is done." },
    { name: "cancel", arg: "none", help: "Cancel the reassignment in the file, and remove throttles." },
    { name: "list", arg: "none", help: "List the reassignments in progress." },
    {
      name: FILE,
      arg: "required",
      onlyWith: ["execute", "verify", "cancel"],
      requiredUnless: ["generate", "list"],
      help:
        'File like {"partitions": [{"topic": "t", "partition": 0, "replicas": [1, 2], "log_dirs": ["any", "/b"]}]}. ' +
        "log_dirs is optional.",
    },
    {
      name: "topics-to-move-json-file",
      arg: "required",
      onlyWith: ["generate"],
      help: 'File like {"topics": [{"topic": "t"}]}.',
    },
    {
      name: "broker-list",
      arg: "required",
      onlyWith: ["generate"],
      help: "Comma-separated ids of the brokers to use.",
    },
    { name: "disable-rack-aware", arg: "none", onlyWith: ["generate"], help: "Ignore the brokers' racks." },
    {
      name: "additional",
      arg: "none",
      onlyWith: ["execute"],
      help: "Start although a reassignment is in progress, or change its throttle.",
    },
    {
      name: "throttle",
      arg: "required",
      type: "long",
      onlyWith: ["execute"],
      help: "Limit for copying between brokers, in bytes per second.",
    },
    {
      name: LOG_DIR_THROTTLE,
      arg: "required",
      type: "long",
      onlyWith: ["execute"],
      help: "Limit for copying between a broker's log directories, in bytes per second.",
    },
    {
      name: "timeout",
      arg: "required",
      type: "long",
      onlyWith: ["execute", "cancel"],
      help: `How long to wait for moves between log directories to start, in ms (default: ${LOG_DIR_TIMEOUT_MS}).`,
    },
    { name: "preserve-throttles", arg: "none", onlyWith: ["verify", "cancel"], help: "Do not remove throttles." },
  ],
  check: (options) =>
    exactlyOne(options, ["generate", "execute", "verify", "cancel", "list"]) ??
    (options.has("generate") && !(options.has("topics-to-move-json-file") && options.has("broker-list"))
      ? "--generate requires --topics-to-move-json-file and --broker-list"
      : undefined),
};

interface Run {
  readonly admin: Admin;
  readonly options: GivenOptions;
  readonly out: AdminIo["out"];
  readonly timeoutMs: number;
}

export const kafkaReassignPartitions = adminScript(SCRIPT, async (given, io) => {
  const options = withOneConnection(given, io);
  const action = await actionOf(options, io);
  const session = await sessionOptions(options, io);
  const isOk = await withAdmin(io, session, (admin) =>
    action({ admin, options, out: io.out, timeoutMs: session.requestTimeoutMs }),
  );
  return isOk ? ScriptExit.ok : ScriptExit.failed;
});

function withOneConnection(options: GivenOptions, { out }: AdminIo): GivenOptions {
  if (!options.has("zookeeper")) return options;
  if (!options.has("bootstrap-server")) {
    out("Warning: --zookeeper is deprecated, and will be removed in a future version of Kafka.");
    return options;
  }
  out(
    "Warning: ignoring deprecated --zookeeper option because --bootstrap-server was specified.  The --zookeeper " +
      "option will be removed in a future version of Kafka.",
  );
  return new GivenOptions(options.inOrder.filter(({ name }) => name !== "zookeeper"));
}

/** Reads the action's file, so that a mistake in it is reported without a cluster. */
async function actionOf(options: GivenOptions, io: AdminIo): Promise<(run: Run) => Promise<boolean>> {
  if (options.has("list")) return list;
  if (options.has("generate")) {
    const topics = await readTopicsFile(io, must(fileOption(options, "topics-to-move-json-file"), "file"));
    return (run) => generate(run, topics);
  }
  const file = must(fileOption(options, FILE), "file");
  const targets = await readAssignmentFile(io, file, options.has("execute"));
  if (options.has("execute")) {
    if (targets.length === 0) throw new UsageError(`${file.path}: "partitions" is empty`);
    const empty = targets.find(({ replicas }) => replicas.length === 0);
    if (empty !== undefined) throw new UsageError(`${file.path}: ${partitionName(empty)} has no replicas`);
  }
  const action = options.has("execute") ? execute : options.has("verify") ? verify : cancel;
  return (run) => action(run, targets.toSorted(comparePartitions));
}

async function list({ admin, out, timeoutMs }: Run): Promise<boolean> {
  const active = (await listReassignments(admin.client, timeoutMs)).toSorted(comparePartitions);
  out(active.length === 0 ? "No partition reassignments found." : "Current partition reassignments:");
  const part = (name: string, ids: readonly number[]): string => (ids.length > 0 ? ` ${name}: ${ids.join(",")}.` : "");
  for (const one of active)
    out(
      `${partitionName(one)}:${part("replicas", one.replicas)}${part("adding", one.adding)}${part("removing", one.removing)}`,
    );
  return true;
}

async function generate({ admin: { client }, options, out }: Run, topics: readonly string[]): Promise<boolean> {
  const { brokers, partitions } = await readLayout(client);
  const ids = commaList(options.one("broker-list"));
  const invalid = ids.find((id, index) => !/^\d+$/.test(id) || ids.indexOf(id) < index);
  if (invalid !== undefined) throw new UsageError(`--broker-list: "${invalid}" is not a broker id, or is listed twice`);
  const candidates = brokers
    .filter(({ id }) => ids.map(Number).includes(id))
    .map(({ id, rack }) => ({ id, rack: options.has("disable-rack-aware") ? null : rack }))
    .toSorted((a, b) => a.id - b.id);
  const current = partitions.filter(({ topic }) => topics.includes(topic)).toSorted(comparePartitions);
  const proposed = topics.toSorted().flatMap((topic) => {
    const own = current.filter((one) => one.topic === topic);
    if (own[0] === undefined) throw new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `topic ${topic} does not exist`);
    const placed = placeReplicas(candidates, own.length, own[0].replicas.length, { random: client.host.random });
    if ("replicas" in placed) return placed.replicas.map((replicas, partition) => ({ topic, partition, replicas }));
    const { reason, message } = placed.failure;
    throw new UsageError(
      `${topic}: ${message}; ${reason === "racks" ? "add --disable-rack-aware" : "extend --broker-list"}`,
    );
  });
  out("Current partition replica assignment");
  out(assignmentJson(current));
  out("");
  out("Proposed partition reassignment configuration");
  out(assignmentJson(proposed));
  return true;
}

async function execute(run: Run, targets: readonly Assignment[]): Promise<boolean> {
  const { admin, options, out, timeoutMs } = run;
  const active = (await listReassignments(admin.client, timeoutMs)).map((one) => moveOf(one));
  if (active.length > 0 && !options.has("additional")) {
    out(
      "Cannot execute because there is an existing partition assignment.  Use --additional to override this and " +
        "create a new partition assignment in addition to the existing one. The --additional flag can also be used " +
        "to change the throttle by resubmitting the current reassignment.",
    );
    return false;
  }
  const { brokers, partitions } = await readLayout(admin.client);
  const live = brokers.map(({ id }) => id).toSorted((a, b) => a - b);
  const unknown = targets.flatMap(({ replicas }) => replicas).find((id) => !live.includes(id));
  if (unknown !== undefined)
    throw new OperationalError("ERR_MOVE", `Unknown broker id ${unknown}; the live brokers are ${live.join(", ")}`);
  const topics = new Set(partitions.map(({ topic }) => topic));
  const absent = targets.find(({ topic }) => !topics.has(topic));
  if (absent !== undefined)
    throw new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `topic ${absent.topic} does not exist`);
  const current = new Map(partitions.map((one) => [partitionName(one), one]));
  out("Current partition replica assignment");
  out("");
  out(assignmentJson(targets.flatMap((target) => current.get(partitionName(target)) ?? [])));
  out("");
  out("Save this to use as the --reassignment-json-file option during rollback");

  const moves = new Map(active.map((move) => [partitionName(move), move]));
  for (const { topic, partition, replicas: to } of targets) {
    const name = partitionName({ topic, partition });
    const from = moves.get(name)?.from ?? current.get(name)?.replicas ?? [];
    moves.set(name, { topic, partition, from, to, bytes: 0 });
  }
  await setThrottles(run, [...moves.values()], targets, live);
  const failures = await alterReassignments(admin.client, targets, timeoutMs);
  if (failures.length > 0) return reportFailures(run, "Error reassigning partition(s):", failures);
  out(`Successfully started partition reassignment${plural(targets)} for ${targets.map(partitionName).join(",")}`);
  return startDirectoryMoves(admin.client, directoryMoves(targets), logDirTimeoutMs(options), out);
}

async function verify(run: Run, targets: readonly Assignment[]): Promise<boolean> {
  const { admin, options, out, timeoutMs } = run;
  if (options.has("zookeeper"))
    out(
      "Warning: because you are using the deprecated --zookeeper option, the results may be incomplete.  Use " +
        "--bootstrap-server instead for more accurate results.",
    );
  const active = new Set((await listReassignments(admin.client, timeoutMs)).map(partitionName));
  const current = new Map((await readLayout(admin.client)).partitions.map((one) => [partitionName(one), one.replicas]));
  out("Status of partition reassignment:");
  for (const target of targets) {
    const name = partitionName(target);
    const replicas = current.get(name) ?? [];
    if (active.has(name)) out(`Reassignment of partition ${name} is still in progress.`);
    else if (sameReplicas(replicas, target.replicas)) out(`Reassignment of partition ${name} is complete.`);
    else
      out(
        `There is no active reassignment of partition ${name}, but replica set is ${replicas.join(",")} rather than ` +
          `${target.replicas.join(",")}.`,
      );
  }
  const states = await directoryStates(admin.client, directoryMoves(targets));
  for (const { text } of states) out(text);
  if (states.length === 0 && !options.has("zookeeper")) out("");
  if (active.size === 0 && states.every(({ isDone }) => isDone)) await clearThrottles(run, targets);
  return true;
}

async function cancel(run: Run, targets: readonly Assignment[]): Promise<boolean> {
  const { admin, options, out, timeoutMs } = run;
  const active = new Set((await listReassignments(admin.client, timeoutMs)).map(partitionName));
  const moving = targets.filter((target) => active.has(partitionName(target)));
  if (moving.length === 0) out("None of the specified partition reassignments are active.");
  else {
    const cancellations = moving.map(({ topic, partition }) => ({ topic, partition, replicas: null }));
    const failures = await alterReassignments(admin.client, cancellations, timeoutMs);
    if (failures.length > 0)
      return reportFailures(run, `Error cancelling partition reassignment${plural(failures)} for:`, failures);
    out(`Successfully cancelled partition reassignment${plural(moving)} for: ${moving.map(partitionName).join(",")}`);
  }
  const back = (await directoryStates(admin.client, directoryMoves(targets))).flatMap(({ undo }) => undo ?? []);
  if (back.length === 0) out("None of the specified partition moves are active.");
  if (!(await startDirectoryMoves(admin.client, back, logDirTimeoutMs(options), out))) return false;
  await clearThrottles(run, targets);
  return true;
}

async function setThrottles(
  { admin, options, out }: Run,
  moves: readonly Move[],
  targets: readonly Assignment[],
  live: readonly number[],
): Promise<void> {
  const [rate, logDirRate] = ["throttle", LOG_DIR_THROTTLE].map((name) => BigInt(options.one(name) ?? -1));
  const set = async (resource: ConfigResource, pairs: readonly (readonly [string, string])[]): Promise<void> => {
    const changes = pairs.map(([name, value]) => ({ kind: "set" as const, name, value }));
    throwIfFailed(await admin.cluster.alterConfigs(resource, changes));
  };
  const isOn = (value: bigint | undefined): value is bigint => value !== undefined && value >= 0n;
  if (isOn(rate) || isOn(logDirRate))
    out(
      "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.",
    );
  if (isOn(rate)) {
    for (const [name, lists] of throttledReplicas(moves))
      await set(
        { type: "topic", name },
        SIDES.map((side) => [replicasKey(side), lists[side].toSorted().join(",")]),
      );
    const involved = new Set(moves.flatMap(({ from, to }) => [...from, ...to]));
    const rates = SIDES.map((side) => [rateKey(side), String(rate)] as const);
    for (const id of live.filter((one) => involved.has(one))) await set(brokerResource(id), rates);
    out(`The inter-broker throttle limit was set to ${rate} B/s`);
  }
  if (isOn(logDirRate)) {
    for (const id of new Set(directoryMoves(targets).map(({ broker }) => broker)))
      await set(brokerResource(id), [[LOG_DIR_RATE_KEY, String(logDirRate)]]);
    out(`The replica-alter-dir throttle limit was set to ${logDirRate} B/s`);
  }
}

async function clearThrottles(
  { admin: { cluster }, options, out }: Run,
  targets: readonly Assignment[],
): Promise<void> {
  if (options.has("preserve-throttles")) return;
  const clear = (resource: ConfigResource, names: readonly string[]): Promise<AdminOutcome> =>
    cluster.alterConfigs(
      resource,
      names.map((name) => ({ kind: "delete", name })),
    );
  const brokers = (await cluster.cluster()).brokers.map(({ id }) => id);
  out(`Clearing broker-level throttles on broker${plural(brokers)} ${brokers.join(",")}`);
  for (const id of brokers) throwIfFailed(await clear(brokerResource(id), [...SIDES.map(rateKey), LOG_DIR_RATE_KEY]));
  const topics = [...new Set(targets.map(({ topic }) => topic))];
  out(`Clearing topic-level throttles on topic${plural(topics)} ${topics.join(",")}`);
  for (const name of topics) {
    const outcome = await clear({ type: "topic", name }, SIDES.map(replicasKey));
    if (outcome.code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throwIfFailed(outcome);
  }
}

function reportFailures({ out }: Run, title: string, failures: readonly ReassignmentFailure[]): false {
  out(title);
  for (const one of failures.toSorted(comparePartitions)) out(`${partitionName(one)}: ${exceptionMessage(one)}`);
  return false;
}

function assignmentJson(assigned: readonly (TopicPartition & { readonly replicas: readonly number[] })[]): string {
  const partitions = assigned.map(({ topic, partition, replicas }) => ({
    topic,
    partition,
    replicas,
    log_dirs: replicas.map(() => "any"),
  }));
  return JSON.stringify({ version: 1, partitions });
}

function logDirTimeoutMs(options: GivenOptions): number {
  return options.number("timeout") ?? LOG_DIR_TIMEOUT_MS;
}

function plural({ length }: readonly unknown[]): string {
  return length === 1 ? "" : "s";
}
