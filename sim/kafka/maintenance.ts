import { adminOf } from "../../src/admin/admin.ts";
import { decideTransaction, describeUndecided } from "../../src/admin/undecided.ts";
import type { SimNode } from "../../src/host/sim/node.ts";
import { META_PROPERTIES_FILE, partitionName } from "../../src/kafka/log/files/names.ts";
import { MANIFEST_FILE } from "../../src/kafka/log/files/side-format.ts";
import { batchIsControl, BATCH_PREFIX_BYTES } from "../../src/kafka/records/batch.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { assertNever, must } from "../../src/lib/assert.ts";
import { Prng } from "../../src/lib/prng.ts";
import type { Fault } from "../fault-plan.ts";
import { filesOfNode } from "../stored-files.ts";
import type { RecordSource } from "./acknowledged.ts";
import { checkEveryReplica, readReplica } from "./check-every-replica.ts";
import { LOG_DIRECTORY } from "./cluster-world.ts";
import { IdempotentProducer } from "./producers.ts";
import { removablePartitions, removeFiles } from "./removals.ts";
import { batchesOf, rotHeader } from "./rot.ts";
import type { Harness } from "./harness.ts";
import type { StorageFaultContext } from "./storage-faults.ts";
import { isCompacted, partitionDirectories } from "./stored-logs.ts";
import { ensureTopic, removeTopic } from "./topic-churn.ts";
import { kafkaClient, transactionalProducer } from "./transaction-clients.ts";
import { TransactionHistory } from "./transaction-history.ts";
import { record } from "./transaction-workload.ts";

/**
 * Multi-step faults, each injected into a healed cluster while clients keep working. No topic may be created meanwhile,
 * since it could be assigned to a broker id that never returns.
 */

export const MAINTENANCE_KINDS = [
  "shutdown",
  "newId",
  "markerRot",
  "headerRot",
  "unsyncedPower",
  "staleFiles",
] as const;
export type MaintenanceKind = (typeof MAINTENANCE_KINDS)[number];
export type MaintenanceFault = Fault<MaintenanceKind, "any">;

const NEW_ID = 101;
const TRANSACTION_TIMEOUT_MS = 60_000;

/** Returns whether the fault was injected. Brokers may still be starting. */
export function maintain({ harness, burst }: StorageFaultContext, { kind, dice }: MaintenanceFault): Promise<boolean> {
  const draws = new Prng(String(dice[0]));
  switch (kind) {
    case "shutdown":
      return shutDownAndRemove(harness, draws);
    case "newId":
      return startUnderNewId(harness, draws);
    case "markerRot":
      return rotMarker(harness, draws);
    case "headerRot":
      return Promise.resolve(rotHeaders(harness, draws));
    case "unsyncedPower":
      return cutPower(harness, burst, draws);
    case "staleFiles":
      return outdateManifests(harness, burst, draws);
    default:
      return assertNever(kind);
  }
}

/** The brokers stop one by one, which leaves the last ones alone in their ISRs. One of those loses files. */
async function shutDownAndRemove(harness: Harness, draws: Prng): Promise<boolean> {
  const { cluster, world } = harness;
  const order = draws.shuffle([...cluster.brokerIds]);
  // Once the ensemble has lost its quorum, ISRs no longer change.
  const quorum = (order.length >> 1) + 1;
  const victim = must(order.at(-draws.between(1, quorum - 1)), "victim");
  const partitions = removablePartitions(harness, victim).filter(() => draws.chance(2, 3));
  for (const id of order.slice(0, 1 - quorum)) await stop(harness, id);
  await stop(harness, ...order.slice(1 - quorum));
  const removed = removeFiles(harness, cluster.node(victim), partitions, draws);
  for (const id of draws.shuffle(order)) {
    cluster.restart(cluster.node(id));
    await world.run({ forMs: draws.below(draws.pick([10, 2000])) });
  }
  return removed;
}

/** A broker that holds the only copy of a partition runs under another id for a while, and gets its own back. */
async function startUnderNewId(harness: Harness, draws: Prng): Promise<boolean> {
  const { cluster, world, convergence, acknowledged } = harness;
  const id = draws.pick(cluster.brokerIds);
  const node = cluster.node(id);
  const at = await createTopic(harness, "only-copy", [id]);
  const options = { ...at, name: "only", window: 1, pauseMsMax: 50, valueBytesMax: 100, largeBytes: 0 };
  const producer = new IdempotentProducer(harness.client(harness.checkerNode), options);
  const unwatch = acknowledged.watchProducer(producer);
  producer.start();
  await convergence.until("records are acknowledged", () => (producer.acknowledged.size > 10 ? undefined : at.topic));
  await convergence.within("clients stop", producer.stop(), () => at.topic);

  await stop(harness, id);
  const meta = `${LOG_DIRECTORY}/${META_PROPERTIES_FILE}`;
  const { files } = node.disk;
  files.rename(meta, `/${META_PROPERTIES_FILE}`);
  // When it returns, it may report the logs that it set aside as lost.
  node.disk.isHarmed = true;
  harness.note(`${node.name} starts as broker ${NEW_ID}`);
  cluster.restartAs(node, NEW_ID);
  // Usually longer than the broker waits for a leader to confirm the partition.
  await world.run({ forMs: draws.chance(1, 3) ? draws.between(2000, 7000) : 16_000 });
  await stop(harness, id);
  if (draws.chance(1, 2)) files.rename(`/${META_PROPERTIES_FILE}`, meta);
  else files.remove(meta);
  cluster.restart(node);

  await inService(harness, at, 1);
  await checkEveryReplica(
    harness,
    [...acknowledged.sources].filter(({ topic }) => topic === at.topic),
  );
  await deleteTopic(harness, at.topic, unwatch);
  return true;
}

/**
 * A bit flips in the same transaction marker on every replica. No aborted record may appear, also after the producer's
 * next commit. An operator gives the transaction its true outcome, and every committed record is then served.
 */
async function rotMarker(harness: Harness, draws: Prng): Promise<boolean> {
  const { cluster, world, convergence, acknowledged } = harness;
  const replicas = draws.shuffle([...cluster.brokerIds]).slice(0, draws.pick([1, 1, 2]));
  const at = await createTopic(harness, "markers", replicas);
  const history = new TransactionHistory();
  const source: RecordSource = { ...at, records: () => history.committed(at) };
  const unwatch = acknowledged.watch(source);
  const client = kafkaClient(cluster, harness.checkerNode, "markers");
  const producer = transactionalProducer(client, "markers", TRANSACTION_TIMEOUT_MS);
  const transact = async (commits: boolean): Promise<void> => {
    await producer.begin();
    const transaction = history.begin("markers");
    for (let count = draws.between(1, 3); count > 0; count--)
      await record(history, producer, transaction, { ...at, valueBytes: draws.between(1, 400) });
    if (!commits) return producer.abort();
    transaction.outcome = "unknown";
    await producer.commit();
    transaction.outcome = "committed";
  };
  const check = async (): Promise<void> => {
    await inService(harness, at, replicas.length);
    for (const broker of replicas) {
      const reading = readReplica(harness, broker, at);
      await convergence.within("every replica can be read", reading, () => `${at.topic} on broker ${broker}`);
      for (const one of (await reading).records) history.read(`a reader of broker ${broker}`, one);
    }
    await inService(harness, at, replicas.length);
    await checkEveryReplica(harness, [source]);
  };
  await world.settle(producer.init());
  for (let count = draws.between(2, 5); count > 0; count--) await world.settle(transact(draws.chance(1, 2)));
  await inService(harness, at, replicas.length);

  const crashes = draws.chance(1, 3);
  for (const id of replicas) {
    if (crashes) cluster.node(id).kill();
    else await stop(harness, id);
  }
  const index = draws.below(history.transactions.length);
  const transaction = must(history.transactions[index], "transaction");
  const byte = draws.next();
  for (const id of replicas) flipMarker(cluster.node(id), partitionName(at.topic, at.partition), index, byte);
  harness.note(`flipped a bit in the marker of ${transaction.name}, which is ${transaction.outcome}`);
  for (const id of replicas) cluster.restart(cluster.node(id));

  // Reads find the damage if recovery has not.
  const firstReads = Promise.all(replicas.map((broker) => readReplica(harness, broker, at)));
  const isUndecided = ({ topic, isLeader, log }: Partition): boolean =>
    topic === at.topic && isLeader && log.undecided.length > 0;
  await convergence.until("a lost outcome waits for an operator", () =>
    convergence.running.some(({ partitions }) => partitions.some(isUndecided)) ? undefined : at.topic,
  );
  if (draws.chance(1, 2)) await world.settle(transact(true));
  const admin = adminOf(client, TRANSACTION_TIMEOUT_MS);
  for (const undecided of await world.settle(describeUndecided(admin, at)))
    await world.settle(
      decideTransaction(admin, undecided, transaction.outcome === "committed" ? "committed" : "aborted"),
    );
  await convergence.within("every replica can be read", firstReads, () => at.topic);
  await check();
  await world.settle(transact(true));
  await check();
  await world.settle(client.close());
  await deleteTopic(harness, at.topic, unwatch);
  return true;
}

/** A broker finds its manifests as they were some time ago, as it does after another engine has run. That is no harm. */
async function outdateManifests(harness: Harness, burst: () => void, draws: Prng): Promise<boolean> {
  const { cluster, world } = harness;
  const id = draws.pick(cluster.brokerIds);
  const node = cluster.node(id);
  await stop(harness, id);
  const older = partitionDirectories(filesOfNode(node))
    .map((name) => `${LOG_DIRECTORY}/${name}/${MANIFEST_FILE}`)
    .map((path) => ({ path, bytes: Buffer.from(node.disk.peek(path) ?? []) }));
  cluster.restart(node);
  burst();
  await world.run({ forMs: draws.between(2000, 8000) });
  if (draws.chance(1, 2)) node.kill();
  else await stop(harness, id);
  for (const { path, bytes } of older) {
    const file = node.disk.files.find(path);
    if (file?.kind !== "file") continue;
    node.disk.files.sync(file);
    file.content.resize(0);
    file.content.write(bytes, 0);
  }
  cluster.restart(node);
  return true;
}

/** One flip in each of several partitions. In a compacted log, the neighbours do not determine a base offset. */
function rotHeaders({ cluster, convergence, topics }: Harness, draws: Prng): boolean {
  if (cluster.shape.scrubPeriodMs === undefined) return false;
  const hosts = new Map<string, number>();
  for (const { id, partitions } of draws.shuffle(convergence.running))
    for (const { topic, log } of partitions)
      if (topics.includes(topic) && !isCompacted(log.name) && draws.chance(1, 2)) hosts.set(log.name, id);
  return [...hosts].filter(([name, id]) => rotHeader(cluster, cluster.node(id), name, draws)).length > 0;
}

/** One broker loses power with whatever it has not synced, while each of its partitions is in sync on another. */
async function cutPower(harness: Harness, burst: () => void, draws: Prng): Promise<boolean> {
  const { cluster, world, convergence, topics } = harness;
  const id = draws.pick(cluster.brokerIds);
  const node = cluster.node(id);
  const { options } = node.disk;
  const { syncMs } = options;
  options.syncMs = [20, 200];
  burst();
  await world.run({ forMs: draws.below(200) });
  options.syncMs = syncMs;
  const isAlone = ({ topic, inSync }: Partition): boolean => topics.includes(topic) && inSync.join() === String(id);
  if (convergence.running.some(({ partitions }) => partitions.some(isAlone))) return false;
  node.powerLoss();
  await world.run({ forMs: draws.below(draws.pick([100, 3000])) });
  cluster.restart(node);
  return true;
}

function flipMarker(node: SimNode, name: string, index: number, byte: number): void {
  const markers = batchesOf(node, name).filter(({ bytes }) => batchIsControl(bytes, 0));
  const { path, position, bytes } = must(markers[index], `marker ${index}`);
  node.disk.corrupt(path, position + BATCH_PREFIX_BYTES + (byte % (bytes.length - BATCH_PREFIX_BYTES)));
}

async function stop({ cluster, convergence }: Harness, ...ids: readonly number[]): Promise<void> {
  for (const id of ids) cluster.terminate(id);
  await convergence.until("shutdown completes", () => ids.map((id) => cluster.node(id)).find(({ up }) => up)?.name);
}

async function createTopic(
  { world, checkerClient }: Harness,
  topic: string,
  replicas: readonly number[],
): Promise<{ readonly topic: string; readonly partition: number }> {
  const settings = { "min.insync.replicas": "1", "segment.bytes": "4096" };
  await world.settle(
    ensureTopic(checkerClient, {
      name: topic,
      partitions: 1,
      replicas: replicas.length,
      assignments: [replicas],
      settings,
    }),
  );
  return { topic, partition: 0 };
}

async function deleteTopic(harness: Harness, topic: string, unwatch: () => void): Promise<void> {
  harness.lastCopies.check();
  unwatch();
  await harness.convergence.within("topics can be deleted", removeTopic(harness.checkerClient, topic), () => topic);
}

/** Waits until the topic has a leader, and all its replicas are in sync with no transaction open. */
function inService({ convergence }: Harness, { topic }: { readonly topic: string }, count: number): Promise<void> {
  return convergence.until("a partition returns to service", () => {
    const replicas = convergence.running.flatMap(({ partitions }) => partitions.filter((one) => one.topic === topic));
    const leader = replicas.find(({ isLeader, inSync }) => isLeader && inSync.length === count);
    if (leader === undefined) return `${topic} has no leader with ${count} replicas in sync`;
    const late = replicas.find(({ log }) => log.lastStableOffset < leader.log.endOffset);
    return late && `${topic} is stable up to ${late.log.lastStableOffset} of ${leader.log.endOffset}`;
  });
}
