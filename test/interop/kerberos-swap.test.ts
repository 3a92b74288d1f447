import { readFileSync } from "node:fs";
import { expect, onTestFailed, onTestFinished, test, vi } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { hasConfluentKafka, ProducerHistory } from "../support/clusters/producer-history.ts";
import { run } from "../support/harness/processes.ts";
import { redHatLibrary } from "../support/kerberos/builds.ts";
import { kerberizedCluster, librdkafkaLogin, linesOf } from "../support/kerberos/cluster.ts";
import { hasKdc, Kdc, REALM } from "../support/kerberos/kdc.ts";
import { valueOf, withClient } from "../support/zookeeper/zookeeper-clients.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const redHat = await redHatLibrary();
const IDS = [1, 2, 3];
const TICKET_SECONDS = 12;

test.runIf(hasKdc && hasConfluentKafka && classPath !== undefined && redHat !== undefined)(
  "Apache's cluster with Kerberos on every link is swapped to Odradek on RHEL 8's library and back under load",
  async () => {
    const kdc = await Kdc.create();
    onTestFinished(() => kdc.remove());
    const { cluster, ensemble, odradek } = await kerberizedCluster(kdc, {
      members: IDS.map(() => "apache-3.5.9"),
      brokers: IDS.map(() => "apache"),
      classPath,
      settings: { "connections.max.reauth.ms": 5000, "log.segment.bytes": 10_000_000 },
    });
    onTestFinished(() => cluster.close());
    onTestFailed(() => {
      for (const { name, output } of cluster.brokers) console.error(name, output.slice(-3000));
    });
    const start = (broker) => broker.start({ "advertised.listeners": `SASL_PLAINTEXT://localhost:${broker.port}` });
    await Promise.all(cluster.brokers.map(start));
    await cluster.createTopic("orders", 3);
    await odradek("acls add --principal alice --producer --topic orders");
    await odradek("acls add --principal alice --cluster --operation IdempotentWrite");
    const bootstrap = cluster.bootstrap.replaceAll("127.0.0.1", "localhost");
    const properties = librdkafkaLogin(kdc, "alice");
    const producer = new ProducerHistory({
      bootstrap,
      topic: "orders",
      partitions: 3,
      pauseMs: 10,
      properties,
    });
    onTestFinished(() => producer.kill());

    async function swap(memberKind, brokerKind) {
      for (const id of IDS) {
        await producer.waitForMore(50);
        await ensemble.member(id).stop();
        ensemble.member(id).switchTo(memberKind);
        await ensemble.start(id);
        await cluster.broker(id).stop();
        await cluster.waitForDeregistration(id);
        cluster.broker(id).switchTo(brokerKind);
        await start(cluster.broker(id));
        await cluster.inSync("orders");
      }
    }

    // Apache's ZooKeeper logs in again at most once a minute, so its servers must start with long tickets.
    const limitTickets = (lifetime) => kdc.admin(`modprinc -maxlife ${lifetime} krbtgt/${REALM}`);
    await limitTickets(`${TICKET_SECONDS}s`);
    vi.stubEnv("LD_LIBRARY_PATH", redHat);
    onTestFinished(() => void vi.unstubAllEnvs());
    await swap("odradek", "odradek");
    vi.unstubAllEnvs();
    for (const { pid } of cluster.brokers)
      expect(readFileSync(`/proc/${pid}/maps`, "utf8")).toContain(`${redHat}/libcrypto`);
    const loginsBefore = kdc.loginsOf("kafka/localhost");
    const untilMs = Date.now() + 3 * TICKET_SECONDS * 1000;
    while (Date.now() < untilMs) await producer.waitForMore(50);
    expect(kdc.loginsOf("kafka/localhost") - loginsBefore).toBeGreaterThanOrEqual(3);
    for (const { output } of cluster.brokers) expect(output).not.toMatch(/Failed to renew|cannot get a ticket/);
    await limitTickets("1h");
    await swap("apache-3.5.9", "apache");
    await producer.waitForMore(50);
    await producer.finish();
    expect(producer.failures).toEqual([]);

    const read = (user) => {
      const login = linesOf(librdkafkaLogin(kdc, user)).flatMap((line) => ["-X", line]);
      return run("kcat", ["-b", bootstrap, ...login, "-C", "-t", "orders", "-e"], {
        env: { KRB5CCNAME: kdc.path(user) },
      });
    };
    expect((await read("alice")).stderr).toMatch(/authorization failed/i);
    const stored = IDS.map(() => []);
    for (const [, partition, number] of (await read("admin")).stdout.matchAll(/^(\d) (\d+) /gm))
      stored[partition].push(Number(number));
    expect(stored).toEqual(producer.acknowledged);
    console.log(`${stored.flat().length} records`);
    const owners = await withClient(cluster.zookeeper, (client) => valueOf(client.getACL("/brokers/topics/orders")));
    expect(JSON.stringify(owners.acl)).toContain('"scheme":"sasl","id":"kafka"');
  },
  900_000,
);
