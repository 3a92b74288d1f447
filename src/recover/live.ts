import { replaceTextFile } from "../host/durable-file.ts";
import type { Host } from "../host/host.ts";
import { within } from "../host/wait.ts";
import { BrokerConnection } from "../kafka/client/broker-connection.ts";
import { PeerLink, responseOf } from "../kafka/client/peer-link.ts";
import { describeProducers } from "../kafka/protocol/messages/describe-producers.ts";
import { isUndecidedTag } from "../kafka/protocol/extensions.ts";
import { Peer } from "../kafka/replication/repair/peer.ts";
import { decodeBrokerRegistration, type BrokerRegistration } from "../kafka/znodes/broker.ts";
import { findClusterId, readAssignments } from "../kafka/znodes/operations.ts";
import { paths } from "../kafka/znodes/paths.ts";
import {
  expectCode,
  getData,
  listChildren,
  remove,
  sendAfterSync,
  sendOne,
  setData,
  ZkCode,
  type Step,
  type ZkRequest,
  type ZkWrite,
} from "../kafka/znodes/requests.ts";
import { decodePartitionState } from "../kafka/znodes/topic.ts";
import { ZooKeeperSession } from "../kafka/znodes/zookeeper-session.ts";
import { must } from "../lib/assert.ts";
import { forEach } from "../lib/async/for-each.ts";
import { ZooKeeperClient } from "../zookeeper/client/client.ts";
import type { BrokerSetup } from "./broker-settings.ts";
import { encodeElection, grouped, nameOf, withReplicas } from "./elections.ts";
import type { Election } from "./orders.ts";
import { refusal, type LiveReport, type StuckPartition } from "./report.ts";

/** Reads and changes a running cluster, with a broker's credentials. */

const CONNECT_MS = 3000;
const REQUEST_MS = 10_000;
const PROBES_AT_ONCE = 50;
/** Keeps a multi below jute.maxbuffer. */
const ELECTIONS_AT_ONCE = 500;

/** Undefined if ZooKeeper has no quorum. */
async function withSession<T>(
  host: Host,
  { config, zookeeperSecurity: security }: BrokerSetup,
  work: (zookeeper: ZooKeeperSession) => Promise<T>,
): Promise<T | undefined> {
  const connect = config.zookeeperConnect;
  const client = new ZooKeeperClient(host, { connect, sessionTimeoutMs: 2 * CONNECT_MS, security });
  client.start();
  // The client tries one member after another, and a lost one may be silent.
  if ((await within(host.timers, 2 * CONNECT_MS, client.whenConnected())) !== true) {
    await client.abandon();
    return undefined;
  }
  const cancel = client.whenStalled(() => void client.abandon());
  try {
    return await work(new ZooKeeperSession(client));
  } finally {
    cancel();
    await client.close();
  }
}

export function readLive(host: Host, setup: BrokerSetup): Promise<LiveReport | undefined> {
  return withSession(host, setup, async (zookeeper) => {
    const clusterId = await zookeeper.run(findClusterId());
    if (clusterId === undefined) return undefined;
    const links = new Map((await zookeeper.run(readBrokers())).map((one) => [one.id, linkTo(host, setup, one)]));
    const suspects = (await zookeeper.run(readPartitions())).filter(
      ({ leader, replicas }) => leader < 0 || replicas.some((id) => !links.has(id)),
    );
    const served = new Set<StuckPartition>();
    try {
      await forEach(suspects, PROBES_AT_ONCE, async (one) => {
        for (const broker of one.replicas) {
          const peer = new Peer(broker, () => links.get(broker), one);
          const state = await peer.state();
          if (state === undefined) continue;
          if (broker === one.leader && state.leaderEpoch >= 0) served.add(one);
          one.ends.push({ broker, epoch: state.epoch, offset: state.offset, transactions: [] });
        }
      });
      // Last, because Apache Kafka 2.7.1 closes the connection on this request.
      await forEach(
        suspects.filter(({ leader }) => leader < 0),
        PROBES_AT_ONCE,
        async (one) => {
          for (const end of one.ends) end.transactions = await transactionStarts(links.get(end.broker), one);
        },
      );
    } finally {
      for (const link of links.values()) link.close();
    }
    return { clusterId, brokers: [...links.keys()], stuck: suspects.filter((one) => !served.has(one)) };
  });
}

async function transactionStarts(link: PeerLink | undefined, { topic, partition }: StuckPartition): Promise<number[]> {
  const topics = [{ name: topic, partitionIndexes: [partition] }];
  const response = await responseOf(link?.send(describeProducers, 0, { topics }));
  return (response?.topics[0]?.partitions[0]?.activeProducers ?? [])
    .filter((one) => one.currentTxnStartOffset >= 0 && !isUndecidedTag(one.coordinatorEpoch))
    .map((one) => one.currentTxnStartOffset);
}

function linkTo(host: Host, { config, security }: BrokerSetup, { endpoints }: BrokerRegistration): PeerLink {
  const options = { clientId: "odradek-recover", security, connectTimeoutMs: CONNECT_MS, requestTimeoutMs: REQUEST_MS };
  return new PeerLink({
    address: () => endpoints.find(({ listenerName }) => listenerName === config.interBrokerListenerName),
    connect: (at) => BrokerConnection.connect(host, { ...options, host: at.host, port: at.port }),
  });
}

interface Found {
  readonly data: Buffer | null;
  readonly version: number;
}

/** Leaves out the znodes that do not exist. */
function* readAll<T>(items: readonly T[], pathOf: (item: T) => string): Step<Map<T, Found>> {
  const replies = yield* sendAfterSync(items.map((item) => getData(pathOf(item))));
  return new Map(
    items.flatMap((item, index) => {
      const { data, stat } = expectCode(getData(pathOf(item)), must(replies[index], "reply"), ZkCode.NO_NODE);
      return stat === undefined ? [] : [[item, { data, version: stat.version }] as const];
    }),
  );
}

function* readBrokers(): Step<BrokerRegistration[]> {
  const found = yield* readAll((yield* listChildren(paths.brokerIds)).map(Number), paths.broker);
  return Array.from(found, ([id, { data }]) => decodeBrokerRegistration(id, data));
}

function statePath({ topic, partition }: Pick<Election, "topic" | "partition">): string {
  return paths.partitionState(topic, partition);
}

function* readPartitions(): Step<StuckPartition[]> {
  const deleted = new Set(yield* listChildren(paths.deleteTopics));
  const assignments = yield* readAssignments((yield* listChildren(paths.topics)).filter((name) => !deleted.has(name)));
  const all = [...assignments].flatMap(([topic, partitions]) =>
    Array.from(partitions, ([partition, { replicas }]) => ({ topic, partition, replicas: [...replicas] })),
  );
  return Array.from(yield* readAll(all, statePath), ([one, { data, version }]) => {
    const { leader, leaderEpoch, isr } = decodePartitionState(statePath(one), data, version);
    return { ...one, leader, leaderEpoch, isr: [...isr], ends: [] };
  });
}

/** Saves the znodes that it replaces in a log directory. Then ends the controller's term, since it does not watch them. */
export async function elect(host: Host, setup: BrokerSetup, elections: readonly Election[]): Promise<void> {
  const isDone = await withSession(host, setup, async (zookeeper) => {
    const affected = new Set(elections.flatMap((one) => [paths.topic(one.topic), statePath(one)]));
    const before = await zookeeper.run(readAll([...affected], (path) => path));
    const copy = Object.fromEntries(Array.from(before, ([path, { data }]) => [path, data?.toString()]));
    const name = `znodes.before-${Math.floor(host.clock.wallMs())}.json`;
    await replaceTextFile(host.disk, must(setup.config.logDirs[0], "log directory"), name, `${JSON.stringify(copy)}\n`);
    try {
      for (const [topic, own] of grouped(elections, (one) => one.topic))
        while (own.length > 0) await zookeeper.run(writeElections(topic, own.splice(0, ELECTIONS_AT_ONCE)));
    } finally {
      const depose = remove(paths.controller);
      expectCode(depose, await zookeeper.run(sendOne(depose)), ZkCode.NO_NODE);
    }
    return true;
  });
  if (isDone !== true) throw refusal("ZooKeeper has lost its quorum since the plan was made. Run the command again");
}

function* writeElections(topic: string, elections: readonly Election[]): Step<void> {
  const changed = (what: string): Error =>
    refusal(`${what} has changed since the plan was made. Run the command again`);
  const states = yield* readAll(elections, statePath);
  const assignment = (yield* readAll([topic], paths.topic)).get(topic);
  if (assignment === undefined) throw changed(`topic ${topic}`);
  const ops: ZkWrite[] = [
    setData(paths.topic(topic), withReplicas(topic, assignment.data, elections), assignment.version),
  ];
  for (const [one, { data, version }] of states) {
    const { leaderEpoch, controllerEpoch } = decodePartitionState(statePath(one), data, version);
    if (leaderEpoch + 1 !== one.leaderEpoch) throw changed(nameOf(one));
    ops.push(setData(statePath(one), encodeElection(one, controllerEpoch), version));
  }
  const multi: ZkRequest = { op: "multi", ops };
  if (expectCode(multi, yield* sendOne(multi), ZkCode.BAD_VERSION).code !== ZkCode.OK) throw changed(`topic ${topic}`);
}
