import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { expectReadable, launchBrowser, openPage } from "../console/harness.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { startApacheZooKeeper } from "../support/apache/apache-zookeeper.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath("2.7.1");

test.skipIf(classPath === undefined)("every page of the console works against Apache's servers", async () => {
  const zookeeper = await startApacheZooKeeper({ classPath: classPath ?? "" });
  const place = temporaryDirectory();
  const [connect, address] = [`127.0.0.1:${zookeeper.port}/kafka`, `127.0.0.1:${await freePort()}`];
  const file = join(place.path, "server.properties");
  const lines = [
    "broker.id=7",
    `listeners=PLAINTEXT://${address}`,
    `log.dirs=${place.path}/logs`,
    `zookeeper.connect=${connect}`,
    "offsets.topic.replication.factor=1",
    "offsets.topic.num.partitions=1",
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "super.users=User:ANONYMOUS",
  ];
  writeFileSync(file, lines.join("\n"));
  const broker = new ServerProcess(JAVA, [...jvm(classPath ?? "", "kafka.Kafka", ["-Xmx512m"]), file]);
  const server = new ServerProcess(
    ODRADEK,
    `console --json --port 0 --bootstrap ${address} --zookeeper ${connect}`.split(" "),
  );
  onTestFinished(async () => {
    await Promise.all([server.stop(), broker.stop("SIGKILL"), zookeeper.stop()]);
    place.remove();
  });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  await eventually("both have started", () => broker.output.includes("] started") && server.output.endsWith("\n"));
  const url: string = JSON.parse(server.output).console;

  for (const [path, input, method = "POST"] of [
    ["topics", { topic: "orders" }],
    ["topics/orders/records", { value: "hello" }],
    ["group/reset", { group: "billing", offsets: [{ topic: "orders", partition: 0, offset: 0 }] }],
    ["users", { user: "alice", password: "secret" }],
    ["acls", { principal: "alice", roles: ["producer"], resources: [{ resourceType: "Topic", name: "orders" }] }],
    ["quotas", { entity: { user: "alice" }, values: { producer_byte_rate: 1024 } }, "PATCH"],
  ] as const) {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${url}/api/${path}`, { method, headers, body: JSON.stringify(input) });
    expect({ path, status: response.status, body: await response.json() }).toMatchObject({ status: 200 });
  }

  const page = await openPage(browser, url);
  for (const [path, text] of [
    ["/", "Healthy"],
    ["/topics/orders", "Partitions by broker"],
    ["/records?topic=orders", "hello"],
    ["/groups?id=billing", "orders"],
    ["/brokers/7", `${place.path}/logs`],
    ["/transactions", "cannot list transactions"],
    ["/zookeeper?path=/brokers/ids/7", address],
    ["/users", "4 ACLs"],
    ["/acls?type=Topic&name=orders", "User:alice"],
    ["/quotas", "1 KiB/s"],
  ] as const) {
    await page.goto(path);
    await page.getByRole("main").getByText(text).first().waitFor();
    expect([path, await page.getByRole("alert").allTextContents()]).toEqual([path, []]);
    await expectReadable(page);
  }
});
