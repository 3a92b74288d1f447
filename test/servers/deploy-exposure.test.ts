import { describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, SMALL_JVM, writeApacheTarball, JLINK } from "./apache-tarball.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement([JLINK]);
if (missing !== undefined) reportSkipped(`the ports of a deployed server: it needs ${missing}`);

const [ADDRESS] = ADDRESSES;
const SECOND_ADDRESS = "172.31.57.200";
const [ZOOKEEPER, ADMIN, MEMBER_METRICS, BROKER_METRICS] = [2181, 8080, 7000, 9404];
const PORTS = [ZOOKEEPER, ADMIN, MEMBER_METRICS, BROKER_METRICS];
const AS_ADMIN = ["--command-config", "cluster-secrets/admin.properties"];

describe.runIf(missing === undefined)("a server with two addresses", () => {
  const deployment = Deployment.forSuite([ADDRESS]);

  async function openPorts(host: string): Promise<number[]> {
    const script = `for port in ${PORTS.join(" ")}; do if (: <>/dev/tcp/${host}/$port) 2>/dev/null; then echo $port; fi; done`;
    return ((await deployment().server(1).succeed(script)).match(/\d+/g) ?? []).map(Number);
  }

  test("gets a secure cluster from init, in which the administrator's client works", async () => {
    const site = deployment();
    await site.server(1).ip("address", "add", `${SECOND_ADDRESS}/24`, "dev", "eth0");
    await site.succeed("init", "--hosts", ADDRESS, ...site.login);
    site.edit((file) => {
      file.ports = { metrics: BROKER_METRICS, zookeeperMetrics: MEMBER_METRICS };
      file.zookeeperSettings = { "admin.enableServer": true };
    });
    await site.deploy();
    await site.succeed("topics", "create", "orders", ...AS_ADMIN);
    expect(await site.odradek("topics", "list", "--bootstrap", `${ADDRESS}:9092`)).toMatchObject({ code: 1 });
  });

  test("opens ZooKeeper and the metrics on its own address and on loopback", async () => {
    expect(await openPorts(ADDRESS)).toEqual(PORTS);
    expect(await openPorts("127.0.0.1")).toEqual(PORTS);
    expect(await openPorts(SECOND_ADDRESS)).toEqual([]);
    await deployment().server(1).succeed("/opt/kafka/bin/odradek status");
    await deployment().expectNoChange();
  });

  test("runs Apache's ZooKeeper on its own address alone", async () => {
    const site = deployment();
    await installJava(site.network.servers);
    const tarball = await writeApacheTarball(site.path);
    const undo = site.edit((file) => {
      Object.assign(file, {
        engine: "apache",
        tarball,
        environment: { kafka: SMALL_JVM, zookeeper: SMALL_JVM },
        ports: {},
        zookeeperSettings: {},
      });
    });
    await site.deploy();
    expect(await openPorts(ADDRESS)).toEqual([ZOOKEEPER]);
    expect(await openPorts(SECOND_ADDRESS)).toEqual([]);
    undo();
  });

  test("listens on all addresses if nothing else binds its own, as behind NAT", async () => {
    const site = deployment();
    site.edit((file) => {
      file.settings = { listeners: "SASL_SSL://0.0.0.0:9092", "advertised.listeners": "SASL_SSL://{address}:9092" };
    });
    await site.deploy();
    expect(await openPorts(SECOND_ADDRESS)).toEqual(PORTS);
    expect(await site.succeed("topics", "list", ...AS_ADMIN)).toBe("orders\n");
  });
});
