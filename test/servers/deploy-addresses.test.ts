import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, SPARE_ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`servers that move: it needs ${missing}`);

const PAGE = readFileSync(join(packageRoot, "docs/operate/addresses.md"), "utf8");
const MOVE = Array.from(PAGE.matchAll(/```sh\n(.*?)```/gs), ([, code]) => code)
  .join("")
  .replace(/--allow-downtime$/m, "$& --yes");
const CLIENT_FILE = "cluster-secrets/admin.librdkafka.properties";
const NEW_ADDRESSES = ["172.31.57.72", "172.31.57.73", "172.31.57.74"];

describe.runIf(missing === undefined)("a secured cluster whose servers move, are cloned and get names", () => {
  const deployment = Deployment.forSuite([...ADDRESSES, ...SPARE_ADDRESSES]);
  const originals = () => deployment().network.servers.slice(0, 3);
  const clones = () => deployment().network.servers.slice(3);
  const onEach = (servers, script) => Promise.all(servers.map((server) => server.succeed(script)));
  const count = async (file = CLIENT_FILE) =>
    Number(await deployment().shell(`kcat -F ${file} -C -t orders -e -q | wc -l`));
  const refusal = async (...args) => {
    const { code, stdout, stderr } = await deployment().odradek(...args);
    expect(code).toBe(1);
    return (stdout + stderr).replaceAll(/\s+/g, " ");
  };

  test("of two deploys that start at once, one goes on", async () => {
    const site = deployment();
    await site.init("--secure");
    const runs = await Promise.all([1, 2].map(() => site.odradek("deploy", "--yes")));
    expect(runs.filter(({ code }) => code === 0)).toHaveLength(1);
    expect(runs.find(({ code }) => code === 1).stdout).toContain("another odradek deploy");
    await site.shell(`
      odradek topics create orders --partitions 3 --config min.insync.replicas=2 --command-config cluster-secrets/admin.properties
      seq 1000 | kcat -F ${CLIENT_FILE} -P -t orders -X acks=all`);
  });

  test("meta.properties is written again after a clean-up, without a restart", async () => {
    const site = deployment();
    const read = () =>
      onEach(originals(), "sort /opt/kafka/logs/meta.properties; systemctl show -p InvocationID kafka");
    const before = await read();
    await onEach(originals(), "rm /opt/kafka/logs/{meta.properties,.lock}");
    expect(await site.succeed("recover", "-f", "cluster.yaml", "--plan")).toContain("Nothing to recover");
    expect(await site.succeed("deploy", "--yes")).toContain("/opt/kafka/logs/meta.properties is missing");
    expect(await read()).toEqual(before);
  });

  test("the manual's procedure moves it to new addresses", async () => {
    const site = deployment();
    await Promise.all(originals().map((server) => server.kill()));
    for (const [index, server] of originals().entries()) await server.readdress(NEW_ADDRESSES[index]);
    await Promise.all(originals().map((server) => server.boot()));
    site.edit(({ hosts }) => hosts.forEach((host, index) => (host.address = NEW_ADDRESSES[index])));
    expect(await refusal("deploy", "--yes")).toMatch(/node 1 from 172.31.57.62 to 172.31.57.72.*--allow-downtime/);
    await site.shell(MOVE);
    expect(await count()).toBe(1000);
    await site.expectNoChange();
  });

  test("a clone that is to become a new node is told to run fresh", async () => {
    const site = deployment();
    // The clones' ZooKeeper data then has the sessions of the originals' brokers.
    await Promise.all(originals().map((server) => server.kill()));
    for (const [index, clone] of clones().entries()) await clone.cloneFrom(originals()[index]);
    await Promise.all(clones().map((server) => server.boot()));
    await onEach(clones(), "systemctl stop kafka zookeeper");
    await Promise.all(originals().map((server) => server.boot()));
    const undo = site.edit(({ hosts }) => hosts.push({ id: 4, address: SPARE_ADDRESSES[0] }));
    const said = await refusal("deploy", "--yes");
    undo();
    expect(said).toMatch(/clone of node 1.*odradek fresh/);
    expect(said).not.toMatch(/"id: 1"|match the server/);
  });

  test("a file that changes only ssh is refused for clones, and accepted for aliases", async () => {
    const site = deployment();
    const withSsh = (hosts) =>
      site.edit((file) => (file.hosts = hosts.map((ssh, index) => ({ ...file.hosts[index], ssh }))));
    let undo = withSsh(SPARE_ADDRESSES);
    for (const command of [["status"], ["destroy", "--data", "--yes"]])
      expect(await refusal(...command, "-f", "cluster.yaml")).toContain("may be clones");
    undo();

    const aliases = ["172.31.57.82", "172.31.57.83"];
    for (const [index, alias] of aliases.entries())
      await originals()[index].ip("address", "add", `${alias}/24`, "dev", "eth0");
    await eventually(
      "the cluster is whole",
      async () => (await site.odradek("status", "-f", "cluster.yaml")).code === 0,
    );
    undo = withSsh(aliases);
    expect(await site.succeed("deploy", "--plan")).toContain("Stop and remove kafka on node 3");
    undo();
  });

  test("a drill on clones of two servers never reaches the originals", async () => {
    const site = deployment();
    for (const name of [".yaml", "-secrets"])
      cpSync(join(site.path, `cluster${name}`), join(site.path, `drill${name}`), { recursive: true });
    site.edit(
      (file) => (file.hosts = SPARE_ADDRESSES.map((address, index) => ({ id: index + 1, address, zookeeper: true }))),
      "drill.yaml",
    );
    // A machine looks up a neighbour before it sends any packet there.
    for (const clone of clones()) await clone.ip("neigh", "flush", "all");
    await site.shell("ip neigh flush all");

    const file = ["-f", "drill.yaml"];
    for (const command of [["restart"], ["status"], ["backup", "drill-backup"]])
      expect(await refusal(...command, ...file)).toContain("has moved or is a clone");
    await site.succeed("recover", ...file, "--lost", "3", "--plan");
    await site.succeed("deploy", ...file, "--yes", "--allow-downtime", "--accept-data-loss");
    expect(await count(CLIENT_FILE.replace("cluster", "drill"))).toBe(1000);
    expect(await site.server(4).succeed("odradek topics describe orders")).toMatch(/min.insync.replicas\W+1/);
    await site.succeed("destroy", ...file, "--data", "--yes");

    const neighbours = (await Promise.all([site.shell("ip neigh"), ...clones().map((one) => one.ip("neigh"))])).join(
      "",
    );
    expect(neighbours).toContain(SPARE_ADDRESSES[0]);
    for (const { address } of originals()) expect(neighbours).not.toContain(address);
    expect(await count()).toBe(1000);
  });

  test("it takes host names one node at a time, after a dropped connection too, and the client files change last", async () => {
    const site = deployment();
    const clientFile = () => readFileSync(join(site.path, CLIENT_FILE), "utf8");
    const before = clientFile();
    const lines = originals()
      .map(({ address }, index) => `${address} kafka${index + 1}\n`)
      .join("");
    await Promise.all(originals().map((server) => server.write("/etc/hosts", lines)));
    site.edit(({ hosts }) =>
      hosts.forEach((host) => Object.assign(host, { ssh: host.address, address: `kafka${host.id}` })),
    );
    await site.server(1).write("/etc/hosts", lines.replace(site.server(1).address, "127.0.1.1"));
    expect(await refusal("deploy", "--yes")).toContain('/etc/hosts, give the line "127.0.1.1 kafka1"');
    await site.server(1).write("/etc/hosts", lines);

    const first = site.start("deploy", "--yes");
    await eventually(
      "a node has its new certificate",
      () => first.output.includes("): up\n") || !first.running,
      300_000,
    );
    await site.server(1).run("kill $(pgrep -P $(systemctl show --value -p MainPID ssh))");
    await eventually("the run has ended", () => !first.running, 300_000);
    expect(first.output).toContain("safe to repeat");
    expect(clientFile()).toBe(before);
    expect(await count()).toBe(1000);

    const { steps } = await site.deploy();
    const atOnce = steps.filter(({ kind }) => kind === "start" || kind === "stop").flatMap(({ nodes }) => nodes);
    expect(new Set(atOnce.map(({ id }) => id)).size).toBeLessThan(2);
    expect(clientFile()).toContain("kafka1:9092");
    await site.expectNoChange();
    const consumed = await site.server(1).succeed("odradek consume orders --from-beginning --max 1000 | wc -l");
    expect(Number(consumed)).toBe(1000);
  });
});
