import { join } from "node:path";
import process from "node:process";
import { expect, onTestFinished, test } from "vitest";
import { earlierRelease } from "../support/harness/earlier-release.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, type ServerProcess } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { AddressedCluster, type Server } from "./addressed-cluster.ts";

/**
 * The fixture has four stopped servers, of which the last has replaced the third. Only servers with addresses of their
 * own write what tells them apart: .first-start, listedHost and the holders' znodes. It also has deploy's order.
 *
 * WRITE_FIXTURE=COMMIT writes it with that release. Never write an existing fixture again.
 */
const FIXTURE = join(packageRoot, "test/fixtures/format-9-replaced.tgz");

const STAYING = [
  { id: 1, host: "192.0.2.1" },
  { id: 2, host: "192.0.2.2" },
];
const OLD = { id: 3, host: "192.0.2.3" };
const NEW = { id: 3, host: "192.0.2.4" };
const BEFORE = [...STAYING, OLD];
const AFTER = [...STAYING, NEW];
const ALL = [...BEFORE, NEW];

const BOOTSTRAP = "--bootstrap 192.0.2.1:9092";
const ZK = "zk --zookeeper 192.0.2.1:2181";
const ORDER = `/replaced-servers/${OLD.host}`;
const WAIT = { timeout: 90_000, interval: 300 };

const hasNamespaces = (await run("sh", ["-c", "unshare -rn ip link set lo up"])).code === 0;
if (!hasNamespaces) reportSkipped("a replaced server of an earlier release: it needs ip(8) and user namespaces");

function clusterOf(release: string): AddressedCluster {
  const cluster = new AddressedCluster(release, ALL);
  onTestFinished(() => cluster.remove());
  return cluster;
}

async function start(cluster: AddressedCluster, ensemble: readonly Server[]): Promise<void> {
  for (const server of ensemble) await cluster.startMember(server, ensemble);
  for (const server of ensemble) await cluster.startBroker(server, ensemble);
  for (const { id, host } of ensemble)
    await expect.poll(() => cluster.odradek(`${ZK} get /brokers/ids/${id}`), WAIT).toContain(host);
}

async function stop(cluster: AddressedCluster, servers: readonly Server[]): Promise<void> {
  for (const server of servers) await cluster.stop("kafka", server);
  for (const server of servers) await cluster.stop("zookeeper", server);
}

async function inSync(cluster: AddressedCluster): Promise<void> {
  await expect.poll(() => cluster.odradek(`topics describe --under-replicated ${BOOTSTRAP}`), WAIT).toBe("");
}

async function expectRefused(server: ServerProcess, reason: string): Promise<void> {
  await expect.poll(() => server.output, WAIT).toContain(reason);
  await expect.poll(() => server.child.exitCode, WAIT).toBe(1);
}

test.runIf(hasNamespaces)("a server that was replaced under 0.11.0 stays out", { timeout: 300_000 }, async () => {
  const cluster = clusterOf(packageRoot);
  expect(await run("tar", ["-xzf", FIXTURE, "-C", cluster.path])).toMatchObject({ code: 0 });
  await start(cluster, AFTER);
  await inSync(cluster);

  await expectRefused(await cluster.startBroker(OLD, BEFORE), `(${OLD.host}) as broker 3, by order of odradek deploy`);
  await cluster.odradek(`${ZK} delete ${ORDER}`);
  await expectRefused(
    await cluster.startBroker(OLD, BEFORE),
    `${NEW.host} runs as broker 3. It began with empty disks`,
  );
  await expectRefused(await cluster.startMember(OLD, BEFORE), `replaced this one (${OLD.host}) as ZooKeeper member 3`);

  await cluster.odradek(`produce orders ${BOOTSTRAP}`, "o3\n");
  expect(await cluster.odradek(`consume orders --to-end ${BOOTSTRAP}`)).toBe("o1\no2\no3\n");
});

const written = process.env["WRITE_FIXTURE"];
test.runIf(written)("writes a fixture", { timeout: 600_000 }, async () => {
  const release = await earlierRelease(written);
  const cluster = clusterOf(release);
  await start(cluster, BEFORE);
  await cluster.odradek(`topics create orders --replica-assignment 1:2:3 ${BOOTSTRAP}`);
  await cluster.odradek(`produce orders ${BOOTSTRAP}`, "o1\n");
  await stop(cluster, BEFORE.toReversed());

  await start(cluster, AFTER);
  await inSync(cluster);
  await cluster.odradek(`produce orders ${BOOTSTRAP}`, "o2\n");
  const { encodeOrder } = await import(join(release, "src/lib/network/replacement-order.ts"));
  await cluster.odradek(`${ZK} create /replaced-servers`);
  await cluster.odradek(`${ZK} create ${ORDER} ${encodeOrder({ ...OLD, by: NEW.host })}`);
  await stop(cluster, AFTER.toReversed());

  // The session file names this machine, and a ballast is large.
  const excluded = [".zookeeper-session", ".odradek-ballast"].map((name) => `--exclude=${name}`);
  const owner = ["--owner=0", "--group=0", "--numeric-owner"];
  const args = ["-czSf", FIXTURE, ...owner, ...excluded, ...ALL.map(({ host }) => host)];
  expect(await run("tar", args, { cwd: cluster.path })).toMatchObject({ code: 0 });
});
