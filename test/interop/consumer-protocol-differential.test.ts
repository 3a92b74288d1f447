import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import type { Decoded, Input } from "../../src/codec/schema.ts";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import type { Api } from "../../src/kafka/protocol/api.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { encodeAssignment, encodeSubscription, decodeAssignment } from "../../src/kafka/protocol/consumer-protocol.ts";
import { ErrorCode, errorName } from "../../src/kafka/protocol/error-codes.ts";
import { must } from "../../src/lib/assert.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { SimulatedBrokers } from "../support/simulated/simulated-brokers.ts";

/** Sends the same requests of the consumer protocol to Odradek and to Apache Kafka, and compares the responses. */

const classPath = await apacheKafkaClassPath("4.4.0");
const host = realHost({ logLevel: "silent" });
const JVM_MS_MAX = 180_000;
/** The range assignor's result is specified. Kafka would otherwise assign in the background, at a moment of its own. */
const SETTINGS = [
  "offsets.topic.replication.factor=1",
  "offsets.topic.num.partitions=1",
  "num.partitions=6",
  "group.initial.rebalance.delay.ms=0",
  "group.consumer.assignors=range,uniform",
  "group.consumer.assignment.interval.ms=0",
  "group.consumer.assignor.offload.enable=false",
  "group.consumer.max.size=3",
];

interface Target {
  send<A extends Api>(api: A, version: number, request: Input<A["request"]>): Promise<Decoded<A["response"]>>;
  wait(ms: number): Promise<unknown>;
}

async function startOdradek(): Promise<Target> {
  const brokers = await SimulatedBrokers.start(1, SETTINGS);
  return {
    send: (api, version, request) => brokers.send(1, api, version, request),
    wait: (forMs) => brokers.world.run({ forMs }),
  };
}

async function startApache(): Promise<Target> {
  const directory = temporaryDirectory();
  const [port, controller] = [await freePort(), `127.0.0.1:${await freePort()}`];
  const file = join(directory.path, "server.properties");
  const kraft = [
    "process.roles=broker,controller",
    "node.id=1",
    `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://${controller}`,
    "controller.listener.names=CONTROLLER",
    `controller.quorum.voters=1@${controller}`,
    `log.dirs=${join(directory.path, "logs")}`,
  ];
  writeFileSync(file, [...SETTINGS, ...kraft, ""].join("\n"));
  const java = (name: string): string[] => jvm(classPath ?? "", name, ["-Xmx512m"]);
  const format = [...java("kafka.tools.StorageTool"), "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", file];
  expect(await run(JAVA, format, { timeoutMs: JVM_MS_MAX })).toMatchObject({ code: 0 });
  const server = new ServerProcess(JAVA, [...java("kafka.Kafka"), file]);
  onTestFinished(async () => {
    await server.stop("SIGKILL");
    directory.remove();
  });
  const options = {
    host: "127.0.0.1",
    port,
    clientId: "test",
    connectTimeoutMs: JVM_MS_MAX,
    requestTimeoutMs: JVM_MS_MAX,
  };
  const connection = await eventually(
    "Kafka listens",
    () => BrokerConnection.connect(host, options).catch(() => undefined),
    JVM_MS_MAX,
  );
  onTestFinished(() => connection.close());
  return { send: (api, version, request) => connection.send(api, version, request), wait: sleep };
}

/** Creates the topic t and the offsets topic. Returns the id of t. */
async function prepare(target: Target): Promise<string> {
  const topics = {
    topics: [{ name: "t" }],
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  for (;;) {
    const [topic] = (await target.send(apis.metadata, 12, topics)).topics;
    await target.send(apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] });
    const { groups } = await target.send(apis.consumerGroupDescribe, 1, {
      groupIds: ["g"],
      includeAuthorizedOperations: false,
    });
    await target.wait(200);
    if (topic?.errorCode === ErrorCode.NONE && groups[0]?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND)
      return topic.topicId;
  }
}

const listed = (topics: readonly { readonly partitions: readonly number[] }[] | undefined): string =>
  topics === undefined
    ? "-"
    : `[${topics
        .flatMap(({ partitions }) => partitions)
        .toSorted((a, b) => a - b)
        .join()}]`;

async function transcript(target: Target): Promise<string[]> {
  const topicId = await prepare(target);
  const lines: string[] = [];
  let groupId = "dynamic";
  const note = (what: string, code: number | undefined, details = ""): void =>
    void lines.push(`${lines.length} ${groupId}: ${what} -> ${code === 0 ? `OK ${details}` : errorName(code ?? -1)}`);
  type Fields = Partial<Input<typeof apis.consumerGroupHeartbeat.request>>;
  const epochs = new Map<string, number>();
  const beat = async (memberId: string, fields: Fields = {}): Promise<void> => {
    const request = { groupId, memberId, memberEpoch: epochs.get(memberId) ?? 1, ...fields };
    const { errorCode, memberEpoch, assignment } = await target.send(apis.consumerGroupHeartbeat, 1, request);
    if (errorCode === 0) epochs.set(memberId, memberEpoch);
    note(`${memberId} at ${request.memberEpoch}`, errorCode, `${memberEpoch} ${listed(assignment?.topicPartitions)}`);
  };
  const joining = { memberEpoch: 0, rebalanceTimeoutMs: 300_000, subscribedTopicNames: ["t"], topicPartitions: [] };
  const owning = (...partitions: number[]): Fields => ({ topicPartitions: [{ topicId, partitions }] });
  const show = async (): Promise<void> => {
    const { groups } = await target.send(apis.consumerGroupDescribe, 1, {
      groupIds: [groupId],
      includeAuthorizedOperations: false,
    });
    const group = must(groups[0], "group");
    const members = group.members.map(
      (each) =>
        `${each.memberType === 0 ? "classic" : each.memberId} ${each.instanceId} ${each.memberEpoch} ` +
        `${listed(each.assignment.topicPartitions)} ${listed(each.targetAssignment.topicPartitions)}`,
    );
    note(
      "describe",
      group.errorCode,
      [group.groupState, group.groupEpoch, group.assignmentEpoch, group.assignorName, ...members.toSorted()].join(", "),
    );
    const all = await target.send(apis.listGroups, 5, { statesFilter: [], typesFilter: [] });
    note(
      "list",
      all.errorCode,
      all.groups
        .filter((each) => each.groupId === groupId)
        .map((each) => `${each.groupType} ${each.protocolType} ${each.groupState}`)
        .join(),
    );
  };
  const commit = async (
    memberId: string,
    epoch: number,
    partitionIndex: number,
    version = 10,
    id = topicId,
  ): Promise<void> => {
    const topics = [
      { name: "t", topicId: id, partitions: [{ partitionIndex, committedOffset: 5, committedMetadata: "" }] },
    ];
    const response = await target.send(apis.offsetCommit, version, {
      groupId,
      memberId,
      generationIdOrMemberEpoch: epoch,
      topics,
    });
    note(
      `commit v${version} of ${memberId} at ${epoch} for ${partitionIndex}`,
      response.topics[0]?.partitions[0]?.errorCode,
    );
  };
  const fetch = async (memberId: string | null, memberEpoch: number, id?: string): Promise<void> => {
    const topics = id === undefined ? null : [{ name: "", topicId: id, partitionIndexes: [0] }];
    const [group] = (
      await target.send(apis.offsetFetch, 10, {
        groupId: "",
        topics: [],
        groups: [{ groupId, memberId, memberEpoch, topics }],
      })
    ).groups;
    const offsets = group?.topics.flatMap((topic) =>
      topic.partitions.map(
        (each) => `${topic.topicId === topicId} ${each.partitionIndex}=${each.committedOffset} ${each.errorCode}`,
      ),
    );
    note(`fetch of ${memberId} at ${memberEpoch}`, group?.errorCode, offsets?.toSorted().join());
  };
  const remove = async (): Promise<void> =>
    note("delete", (await target.send(apis.deleteGroups, 3, { groupsNames: [groupId] })).results[0]?.errorCode);
  const unknownId = "BBBBBBBBBBBBBBBBBBBBBA";

  await beat("a");
  await beat("", joining);
  for (const bad of [
    { rebalanceTimeoutMs: -1 },
    { topicPartitions: null },
    { subscribedTopicNames: null },
    { instanceId: "" },
    { memberEpoch: -2 },
    { memberEpoch: -3 },
    { serverAssignor: "x" },
    { subscribedTopicRegex: "(" },
  ])
    await beat("a", { ...joining, ...bad });
  await beat("a", joining);
  await beat("a", owning(0, 1, 2, 3, 4, 5));
  await beat("b", joining);
  await show();
  await beat("a");
  await beat("b");
  await commit("a", 2, 5);
  await show();
  await beat("a", owning(0, 1, 2));
  await beat("a", { ...joining, memberEpoch: 2, ...owning(0, 1, 2) });
  await beat("a", { memberEpoch: 2, ...owning(0, 5) });
  await beat("a", { memberEpoch: 9 });
  await beat("b");
  for (const [memberId, epoch, partition] of [
    ["a", 3, 0],
    ["a", 2, 0],
    ["a", 2, 5],
    ["a", 4, 0],
    ["x", 3, 0],
    ["", -1, 0],
  ] as const)
    await commit(memberId, epoch, partition);
  await commit("a", 3, 0, 8);
  await commit("a", 3, 0, 10, unknownId);
  await fetch("a", 3, topicId);
  await fetch("a", 3, unknownId);
  await fetch("a", 2);
  await fetch("x", 3);
  await fetch(null, -1);
  for (const version of [5, 6]) {
    const [group] = (
      await target.send(apis.describeGroups, version, { groups: [groupId], includeAuthorizedOperations: false })
    ).groups;
    note(`DescribeGroups v${version}`, group?.errorCode, group?.groupState);
  }
  await beat("c", joining);
  await beat("d", joining);
  await beat("c", { memberEpoch: -1 });
  await show();
  await beat("a", { subscribedTopicNames: ["missing"] });
  await beat("a", owning());
  await beat("b");
  await remove();
  await beat("a", { memberEpoch: -1 });
  await beat("b", { memberEpoch: -1 });
  await beat("b", { memberEpoch: 3 });
  await show();
  await commit("", -1, 0);
  await remove();
  await show();

  groupId = "static";
  await beat("a", { ...joining, instanceId: "i" });
  await beat("b", { ...joining, instanceId: "i" });
  await beat("a", { memberEpoch: -2, instanceId: "i" });
  await show();
  await beat("b", { ...joining, instanceId: "i" });
  await beat("a", { memberEpoch: 2, instanceId: "i" });
  await beat("a", { memberEpoch: 2, instanceId: "j" });
  await show();

  groupId = "mixed";
  const classic = { memberId: "", generationId: -1 };
  const rebalance = async (...partitions: number[]): Promise<void> => {
    const metadata = encodeSubscription({ topics: ["t"], ownedPartitions: [{ topic: "t", partitions }] }, 1);
    const request = {
      groupId,
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 300_000,
      memberId: classic.memberId,
      protocolType: "consumer",
      protocols: [{ name: "p", metadata }],
    };
    const { errorCode, memberId, generationId, leader } = await target.send(apis.joinGroup, 3, request);
    note("JoinGroup", errorCode, `${generationId} ${leader === memberId}`);
    Object.assign(classic, { memberId, generationId });
    const assignment = encodeAssignment({ assignedPartitions: [{ topic: "t", partitions: [0, 1, 2, 3, 4, 5] }] }, 1);
    const synced = await target.send(apis.syncGroup, 3, {
      groupId,
      ...classic,
      assignments: [{ memberId, assignment }],
    });
    note("SyncGroup", synced.errorCode, listed(decodeAssignment(synced.assignment)?.assignedPartitions));
  };
  const classicBeat = async (): Promise<void> =>
    note("Heartbeat", (await target.send(apis.heartbeat, 3, { groupId, ...classic })).errorCode);
  await rebalance();
  await show();
  await beat("a", { ...joining, instanceId: "i" });
  await classicBeat();
  await rebalance(0, 1, 2, 3, 4, 5);
  await classicBeat();
  await rebalance(3, 4, 5);
  await classicBeat();
  await beat("a", { instanceId: "i" });
  await show();
  await beat("a", { memberEpoch: -1, instanceId: "i" });
  await classicBeat();
  await rebalance(3, 4, 5);
  await show();
  return lines;
}

test.runIf(classPath !== undefined)(
  "heartbeats, commits and conversions get the same responses as from Kafka 4.4.0",
  async () => {
    const ours = await transcript(await startOdradek());
    expect(ours).toEqual(await transcript(await startApache()));
  },
  2 * JVM_MS_MAX,
);
