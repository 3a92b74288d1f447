import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, expect, test } from "vitest";
import { ServerNetwork } from "../nemesis/server-network.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { install, onServer, site } from "./kubernetes.ts";

const noNetwork = await ServerNetwork.unavailableReason();
if (noNetwork !== undefined) reportSkipped(`a silent DNS: ${noNetwork}`);

const NAMES = ["a", "b", "c"];

/** Three servers, on which a name that is not published takes 150 s to fail. */
async function servers() {
  const { network, directory, started } = await site(4);
  const [nsenter, namespace] = network.on(4);
  const script = 'dgram.createSocket("udp4", (query) => console.log(`${query}`)).bind(53, () => console.log("bound"))';
  const dns = new ServerProcess(nsenter, [namespace, process.execPath, "-e", script]);
  started.push(dns);
  await eventually("the DNS listens", () => dns.output.includes("bound"));
  writeFileSync(join(directory, "resolv.conf"), `nameserver ${network.addresses[3]}\n`);
  writeFileSync(join(directory, "with-dns.conf"), "hosts: files dns\n");
  const withDns = `mount --bind "$0/resolv.conf" /etc/resolv.conf; mount --bind "$0/with-dns.conf" /etc/nsswitch.conf; exec "$@"`;
  const publish = (names: readonly string[]): void => {
    const lines = names.map((name) => `${network.addresses[NAMES.indexOf(name)]} ${name}\n`);
    writeFileSync(join(directory, "hosts"), `127.0.0.1 localhost\n${lines.join("")}`);
  };
  publish(NAMES);
  const start = (name: string, words: readonly string[], env = {}): ServerProcess => {
    const command = ["sh", "-ec", withDns, directory, ...words];
    const [program = "", ...args] = onServer({ network, directory }, NAMES.indexOf(name) + 1, name, command);
    started.push(new ServerProcess(program, args, { env: { ...env, RES_OPTIONS: "timeout:30 attempts:5" } }));
    return started.at(-1)!;
  };
  return { directory, dns, publish, start };
}

async function exitCodeOf(program: ServerProcess): Promise<number | null> {
  await eventually("it exits", () => !program.running, 20_000);
  return program.child.exitCode;
}

describe.runIf(noNetwork === undefined)("with a DNS that never responds", () => {
  test("a command exits once it has given up", async () => {
    const { dns, start } = await servers();
    const command = start("a", [join(packageRoot, "bin/odradek"), "status", "--bootstrap=silent.test:9092"]);
    expect(await exitCodeOf(command)).toBe(1);
    expect(command.output).toContain("not healthy");
    expect(dns.output).toContain("silent");
  });

  test("a broker that waits for ZooKeeper stops", async () => {
    const { directory, dns, start } = await servers();
    const file = join(directory, "server.properties");
    writeFileSync(file, `zookeeper.connect=silent.test:2181\nlog.dirs=${directory}/logs\n`);
    const broker = start("a", [join(packageRoot, "bin/kafka-server-start.sh"), file]);
    await eventually("it looks the name up", () => dns.output.includes("silent"));
    broker.child.kill();
    expect(await exitCodeOf(broker)).toBe(0);
  });

  test("containers stop one by one, and a second signal ends a delayed stop", async () => {
    const { directory, publish, start } = await servers();
    const bin = install(join(directory, "installed"));
    const nodes = await Promise.all(
      NAMES.map(async (name) => {
        const env = {
          ODRADEK_SERVERS: NAMES.join(","),
          ODRADEK_STOP_WAIT_SECONDS: name === "b" ? "43200" : "",
          ODRADEK_DATA_DIR: join(directory, name),
          ODRADEK_RUN_DIR: join(directory, `${name}.run`),
        };
        const node = start(name, [join(bin, "odradek-container")], env);
        await eventually(
          `${name} is ready`,
          async () => (await run(join(bin, "odradek-health"), [], { env })).code === 0,
          60_000,
        );
        return node;
      }),
    );
    for (const [at, node] of nodes.entries()) {
      node.child.kill();
      if (NAMES[at] === "b") {
        await eventually("b waits", () => node.output.includes("Waiting to stop"), 60_000);
        node.child.kill();
      }
      expect(await exitCodeOf(node)).toBe(0);
      expect(node.output).toContain("Stopped");
      publish(NAMES.slice(at + 1));
    }
    expect(nodes[1]!.output).toContain("a second signal has ended the wait");
  });
});
