// @tier release
import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { simulatedCommands } from "../../../../test/support/commands/simulated-commands.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../../../kafka/client/admin/cluster-admin.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { withAdmin } from "../../connection/admin-session.ts";
import { doctor } from "./doctor.ts";
import { status, surveyedStatus } from "./status.ts";

test.each([
  ["one of a topic's partitions", [[1], [2]], "orders-1"],
  ["a topic's only partition", [[2]], "orders-0"],
])("status and doctor report %s that has never had a state", async (_, assignment, name) => {
  const brokers = await SimulatedBrokers.start(2);
  const { world, clientNode } = brokers;
  await brokers.stop(2);
  await world.settle(new ClusterAdmin(brokers.client()).createTopic({ name: "orders", assignment }), 120_000);
  const run = async (command: typeof status) => {
    const io = new PrintedIo(clientNode.host);
    const code = await world.settle(command({ dir: "/nowhere", timeout: 2000, bootstrap: "kafka1" }, io));
    return { code, namesIt: io.stdout.includes(name) };
  };
  for (const command of [status, doctor]) expect(await run(command)).toEqual({ code: 1, namesIt: true });
  await brokers.start(2);
  await world.run({ forMs: 2000 });
  expect(await run(status)).toEqual({ code: 0, namesIt: false });
});

test.each([
  [60_000, 0],
  [-60_000, 1],
])("with %i ms left of a certificate that it does not connect to, status exits with %i", async (remainingMs, code) => {
  const { world, clientNode } = await SimulatedBrokers.start(1);
  const certificate = {
    where: "the clients' listener",
    subject: "CN=kafka",
    expiresMs: clientNode.host.clock.wallMs() + remainingMs,
    remainingMs,
    lifetimeMs: 90 * 86_400_000,
    isAuthority: false,
    isGenerated: false,
  };
  const target = {
    bootstrap: [{ host: "kafka1", port: 9092 }],
    zookeeper: undefined,
    storedCertificates: [certificate],
  };
  const io = new PrintedIo(clientNode.host);
  expect(await world.settle(surveyedStatus(target, { json: true, timeout: 2000 }, io))).toBe(code);
  expect(JSON.parse(io.stdout)).toMatchObject({ healthy: code === 0, expiringCertificates: [{ expired: code === 1 }] });
});

test("a broker that hangs costs a command a second, wherever it is among the addresses", async () => {
  const brokers = await SimulatedBrokers.start(3);
  const { world, clientNode } = brokers;
  brokers.node(2).pause();
  brokers.node(3).pause();
  const bootstrap = brokers.ids.map((id) => ({ host: `kafka${id}`, port: 9092 }));
  const session = { bootstrap, clientId: "test", requestTimeoutMs: 30_000, totalTimeoutMs: 30_000 };
  const waits: number[] = [];
  for (let run = 0; run < 8; run++) {
    const startMs = world.nowMs;
    await world.settle(withAdmin(new PrintedIo(clientNode.host), session, ({ client }) => client.metadata(null)));
    waits.push(Math.round((world.nowMs - startMs) / 1000));
  }
  expect(Math.max(...waits)).toBe(2);
});

test("the offsets of a topic that the user may not describe are refused at once", async () => {
  const { succeed, world, clientNode } = await simulatedCommands();
  await succeed("topics create t -p 1");
  await succeed("acls add --principal other --operation Describe --topic t");
  const session = {
    bootstrap: [{ host: "kafka1", port: 9092 }],
    clientId: "test",
    requestTimeoutMs: 30_000,
    totalTimeoutMs: 30_000,
  };
  const startMs = world.nowMs;
  const [result] = await world.settle(
    withAdmin(new PrintedIo(clientNode.host), session, ({ cluster }) =>
      cluster.offsets([{ topic: "t", partition: 0 }], "latest"),
    ),
  );
  expect([result.code, world.nowMs - startMs < 1000]).toEqual([ErrorCode.TOPIC_AUTHORIZATION_FAILED, true]);
});
