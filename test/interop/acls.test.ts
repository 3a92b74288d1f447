// @tier release
import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { aclsThroughBrokers } from "../../src/admin/acls.ts";
import { kafkaAcls } from "../../src/cli/kafka/acls.ts";
import { realHost } from "../../src/host/real/host.ts";
import type { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { aclToFields, filterToFields } from "../../src/kafka/protocol/acl-fields.ts";
import type { Acl } from "../../src/kafka/protocol/acls.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ACL_SETTINGS, allowEverythingFrom, ANONYMOUS_USER } from "../support/clusters/acl-cluster.ts";
import { PrintedIo } from "../support/commands/admin-io.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import {
  aclOf,
  BEFORE_KIP_679_ROWS,
  metadataOf,
  outcomeOf,
  prepareTable,
  ROWS,
  runRow,
} from "../support/requests/authorization-table.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const host = realHost({ logLevel: "silent" });

/** Brokers and administrators connect from 127.0.0.1 and may do everything. */
const CLIENT_ADDRESS = "127.0.0.2";
const [APACHE, OURS] = [1, 2];

describe.runIf(classPath !== undefined)("ACLs beside Apache Kafka 2.7.1", () => {
  let cluster: KafkaCluster;
  const closers: (() => unknown)[] = [];

  async function ourTool(...args: string[]): Promise<string> {
    const io = new PrintedIo(host);
    expect([await kafkaAcls(args, io), io.stderr]).toEqual([0, ""]);
    return io.stdout;
  }

  async function connectAsAdmin(id: number): Promise<BrokerConnection> {
    const connection = await cluster.connect(cluster.broker(id));
    closers.push(() => connection.close());
    return connection;
  }

  /** Connects through a relay that has the client's address. */
  async function connectAsClient(id: number): Promise<BrokerConnection> {
    const { port } = cluster.broker(id);
    const relay = createServer({ noDelay: true }, (near) => {
      const far = connect({ host: "127.0.0.1", port, localAddress: CLIENT_ADDRESS, noDelay: true });
      near.on("error", () => far.destroy()).pipe(far);
      far.on("error", () => near.destroy()).pipe(near);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const relayed = { id, port: (relay.address() as AddressInfo).port, bootstrap: "", running: true };
    const connection = await cluster.connect(relayed);
    closers.push(
      () => connection.close(),
      () => relay.close(),
    );
    return connection;
  }

  beforeAll(async () => {
    const member = await startOurZooKeeper();
    cluster = await KafkaCluster.plan(["apache", "odradek"], classPath ?? "", {
      settings: ACL_SETTINGS,
      zookeeper: { connect: `127.0.0.1:${member.port}`, stop: () => member.stop() },
    });
    await ourTool(
      "--authorizer-properties",
      `zookeeper.connect=${cluster.zookeeper}`,
      ...allowEverythingFrom("127.0.0.1"),
    );
    await cluster.broker(APACHE).start();
    const connection = await connectAsAdmin(APACHE);
    await eventually("the table's topics and groups", () => prepareTable(connection));
  });

  afterAll(async () => {
    for (const close of closers) await close();
    await cluster.close();
  });

  test("Apache's broker gives the outcomes of the authorization table", async () => {
    const bootstrap = [{ host: "127.0.0.1", port: cluster.broker(APACHE).port }];
    const client = new KafkaClient({
      host,
      bootstrap,
      clientId: "admin",
      requestTimeoutMs: 30_000,
      random: host.random,
    });
    closers.push(() => client.close());
    const connection = await connectAsClient(APACHE);
    const target = { admin: aclsThroughBrokers(client), connection, principal: ANONYMOUS_USER, host: CLIENT_ADDRESS };
    for (const row of [...ROWS, ...BEFORE_KIP_679_ROWS])
      expect.soft(await runRow(row, target), row.title).toEqual(row.outcomes);
  });

  describe("in a mixed cluster", () => {
    beforeAll(() => cluster.broker(OURS).start());

    test.each([
      [APACHE, OURS],
      [OURS, APACHE],
    ])("ACLs changed on broker %i hold on broker %i", async (changed, asked) => {
      const [admin, client] = [await connectAsAdmin(changed), await connectAsClient(asked)];
      const sees = (outcome: string) =>
        eventually(outcome, async () => outcomeOf(await client.send(apis.metadata, 9, metadataOf(null))) === outcome);
      const add = async (acl: Acl) => {
        const fields = aclToFields(acl);
        const creations = [{ ...fields, resourcePatternType: fields.patternType }];
        expect(outcomeOf(await admin.send(apis.createAcls, 2, { creations }))).toBe("OK");
      };
      const acl = (text: string) => aclOf(text, ANONYMOUS_USER, CLIENT_ADDRESS);
      await add(acl("Read Topic:u"));
      await sees("u");
      await add({ ...acl("Write Topic:__tr"), patternType: "Prefixed" });
      await sees("__transaction_state, u");
      await add({ ...acl("All Topic:u"), permission: "Deny" });
      await sees("__transaction_state");
      await admin.send(apis.deleteAcls, 2, { filters: [filterToFields({ host: CLIENT_ADDRESS })] });
      await sees("OK");
    });

    test("Apache's kafka-acls.sh works against our broker, and prints what ours does", async () => {
      await cluster.broker(APACHE).stop();
      await eventually("our broker is the controller", async () => (await cluster.controller()) === OURS);
      const args = [
        "--bootstrap-server",
        cluster.broker(OURS).bootstrap,
        "--allow-principal",
        "User:CN=a,O=b",
        ..."--producer --consumer --topic p- --group p- --transactional-id p- --resource-pattern-type prefixed".split(
          " ",
        ),
      ];
      const apacheTool = async (...more: string[]) => {
        const { code, stdout } = await run(
          JAVA,
          [...jvm(classPath ?? "", "kafka.admin.AclCommand"), ...args, ...more],
          {
            timeoutMs: 60_000,
          },
        );
        expect(code).toBe(0);
        return stdout;
      };
      // Apache prints sets in hash order, and a space before the first and after the last entry of each.
      const lines = (text: string) =>
        text
          .split("\n")
          .map((line) => line.replace(/^ \t/, "\t").replace(/\) $/, ")"))
          .toSorted();
      const added = await apacheTool("--add");
      expect(added).toContain("Current ACLs for resource `ResourcePattern(resourceType=TRANSACTIONAL_ID, name=p-");
      expect(lines(await ourTool(...args, "--add"))).toEqual(lines(added));
      expect(await apacheTool("--remove", "--force")).toBe("");
    });
  });
});
