// @tier release
import { expect, test } from "vitest";
import { doctor } from "../src/cli/odradek/health/doctor.ts";
import { status } from "../src/cli/odradek/health/status.ts";
import { clusterStatus } from "../src/run/local-cluster/status.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../src/kafka/protocol/internal-topics.ts";
import { findCoordinator } from "../src/kafka/protocol/messages/find-coordinator.ts";
import { PrintedIo } from "../test/support/commands/admin-io.ts";
import { Scenario } from "./kafka/scenario.ts";

/** In the order of FindCoordinator's key types. */
const TOPICS = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC];
const SETTINGS = ["offsets.topic", "transaction.state.log"].flatMap((key) => [
  `${key}.replication.factor=3`,
  `${key}.num.partitions=1`,
]);

/** The topics whose coordinators a client does not find. */
async function withoutCoordinator(s: Scenario): Promise<string[]> {
  const find = (keyType: number) => s.world.settle(s.client.send(1, findCoordinator, 3, { key: "a", keyType }));
  for (const keyType of TOPICS.keys()) await find(keyType);
  await s.run(3000);
  const codes = [(await find(0)).errorCode, (await find(1)).errorCode];
  return TOPICS.filter((_, keyType) => codes[keyType] !== ErrorCode.NONE);
}

/** The topics that doctor, status and a local cluster's status say cannot be created. */
async function reported(s: Scenario): Promise<string[][]> {
  const { host } = s.client;
  const json = async (command: typeof doctor) => {
    const io = new PrintedIo(host);
    await s.world.settle(command({ dir: "/nowhere", timeout: 500, bootstrap: "kafka1", json: true }, io));
    return JSON.parse(io.stdout);
  };
  const zookeeper = { host: s.cluster.members[0].name, port: 2181 };
  const nodes = s.cluster.brokerIds.map((id) => ({ id, kafka: { host: `kafka${id}`, port: 9092 }, zookeeper }));
  const findings = (await json(doctor)).findings.filter(({ code }) => code === "internal-topic-uncreatable");
  const statuses = [await json(status), await s.world.settle(clusterStatus(host, nodes, {}, 500))];
  return [
    TOPICS.filter((topic) => findings.some(({ message }) => message.includes(topic))),
    ...statuses.map(({ uncreatableTopics = [] }) => uncreatableTopics.map(({ topic }) => topic)),
  ];
}

test.each([
  { racks: "abc", onePerRack: false, blocked: TOPICS },
  { racks: "aabbc", onePerRack: false, blocked: [] },
  { racks: "aabbc", onePerRack: true, blocked: TOPICS },
])("the first group and transaction after a room's loss, with %j", ({ racks, onePerRack, blocked }) => {
  const settings = [...SETTINGS, `odradek.one.replica.per.rack=${onePerRack}`];
  const options = { members: 3, brokers: racks.length, racks: racks.split(""), settings, topics: ["t"] };
  return Scenario.play(options, async (s) => {
    await s.topic("t", { assignments: [[1, 2, racks.length]] });
    expect(await reported(s)).toEqual([[], [], []]);
    const room = [s.cluster.node(racks.length), s.cluster.members[2]];
    for (const node of room) node.powerLoss();
    await s.run(15_000);
    const said = await reported(s);
    expect(await withoutCoordinator(s)).toEqual(blocked);
    expect(said).toEqual([blocked, blocked, blocked]);

    for (const node of room) s.cluster.restart(node);
    await s.convergence.agreed({ preferred: false });
    expect(await withoutCoordinator(s)).toEqual([]);
    for (const node of room) node.powerLoss();
    await s.run(15_000);
    expect([await withoutCoordinator(s), await reported(s)]).toEqual([[], [[], [], []]]);
  });
});
