import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, expect, test } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { install, onServer, site } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`the image's entry point: ${noNetwork}`);

/** Containers without an engine: the image's commands on the first three servers. The fourth is a DNS that never responds. */
async function containers() {
  const { network, directory, started } = await site(4);
  const bin = install(join(directory, "installed"));
  const [nsenter, namespace] = network.on(4);
  started.push(new ServerProcess(nsenter, [namespace, process.execPath, "-e", 'dgram.createSocket("udp4").bind(53)']));
  writeFileSync(join(directory, "resolv.conf"), `nameserver ${network.addresses[3]}\n`);
  writeFileSync(join(directory, "with-dns.conf"), "hosts: files dns\n");
  const withDns = `mount --bind "$0/resolv.conf" /etc/resolv.conf; mount --bind "$0/with-dns.conf" /etc/nsswitch.conf; exec "$@"`;
  const publish = (servers: Readonly<Record<string, number>>): void => {
    const lines = Object.entries(servers).map(([name, server]) => `${network.addresses[server - 1]} ${name}\n`);
    writeFileSync(join(directory, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  };
  publish({});
  const start = (name: string, server: number, variables: Readonly<Record<string, string>>) => {
    const runDirectory = join(directory, `${name}.run`);
    const env = { ...variables, ODRADEK_DATA_DIR: join(directory, name), ODRADEK_RUN_DIR: runDirectory };
    // bash, because sh would drop some of the variables before the entry point sees them.
    const command = [
      "bash",
      "-ec",
      withDns,
      directory,
      join(bin, "odradek-entrypoint"),
      join(bin, "odradek-container"),
    ];
    const settings = Object.entries(env).map((pair) => pair.join("="));
    const [program = "", ...args] = onServer({ network, directory }, server, name, ["env", ...settings, ...command]);
    const node = new ServerProcess(program, args);
    started.push(node);
    const reports = (text: string): Promise<unknown> =>
      eventually(
        `${name} reports ${text}`,
        async () => {
          if (!node.running) throw new Error(node.output);
          return (await run(join(bin, "odradek-health"), [], { env })).stdout.startsWith(text);
        },
        // After a kill, old ZooKeeper sessions must expire first.
        60_000,
      );
    return { node, reports, config: () => readFileSync(join(runDirectory, "config/server.properties"), "utf8") };
  };
  return { publish, start };
}

describe.runIf(noNetwork === undefined)("the image's entry point", () => {
  test("a cluster returns with swapped addresses, and stops before an engine would kill it", async () => {
    const { publish, start } = await containers();
    const up = async (servers: Record<string, number>) => {
      publish(servers);
      const all = Object.entries(servers).map(([name, server]) => start(name, server, { ODRADEK_SERVERS: "a,b,c" }));
      await Promise.all(all.map(({ reports }) => reports("ready")));
      return all.map(({ node }) => node);
    };
    await Promise.all((await up({ a: 1, b: 2, c: 3 })).map((node) => node.stop("SIGKILL")));
    const servers: Record<string, number> = { a: 2, b: 3, c: 1 };
    const nodes = await up(servers);
    expect(nodes.map(({ output }) => output).join("")).toContain("has already registered");

    // The last node finds neither a quorum nor the others' names.
    for (const [at, name] of ["a", "b", "c"].entries()) {
      const kill = setTimeout(() => nodes[at]!.child.kill("SIGKILL"), 10_000);
      expect(await nodes[at]!.stop()).toBe(0);
      clearTimeout(kill);
      delete servers[name];
      publish(servers);
    }
  });

  test("a single node needs nothing from its advertised address, and keeps variables with hyphens and dots", async () => {
    const { start } = await containers();
    const { reports, config } = start("kafka", 1, {
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://only-outside.test:19092",
      KAFKA_LISTENERS: "PLAINTEXT://:9092",
      KAFKA_CREATE_TOPICS: "orders",
      "KAFKA_NUM.PARTITIONS": "7",
      "KAFKA_BROKER-RACK": "r1",
    });
    await reports("ready");
    expect(config()).toContain("num.partitions=7");
    expect(config()).toContain("broker.rack=r1");
  });

  test("a broker is healthy only once there are enough brokers for groups", async () => {
    const { publish, start } = await containers();
    publish({ a: 1, b: 2 });
    const variables = { ODRADEK_SERVERS: "a", KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "2" };
    const { reports } = start("a", 1, variables);
    await reports("not ready: groups need 2 brokers, and the cluster has 1");
    start("b", 2, { ...variables, ODRADEK_NODE_ID: "2" });
    await reports("ready");
  });
});
