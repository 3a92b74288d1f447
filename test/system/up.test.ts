import { spawnSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Kafka, logLevel } from "kafkajs";
import { runningCluster } from "../../src/run/local-cluster/cluster-lock.ts";
import { freePlace, isAlive, ODRADEK, odradek, up, type Place, type Ready } from "../support/clusters/local-cluster.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/** `odradek up` and the commands around it, from dist/, as a newcomer runs them. */

describe("three nodes, one command", () => {
  let place: Place;
  let running: { readonly process: ServerProcess; readonly ready: Ready };

  beforeAll(async () => {
    place = await freePlace();
    running = await up(place);
  });
  afterAll(async () => {
    await running?.process.stop();
    place?.remove();
  });

  const client = (): Kafka => new Kafka({ brokers: [...running.ready.kafka], logLevel: logLevel.NOTHING });
  const status = async (): Promise<{
    healthy: boolean;
    nodes: { id: number; pid: number; member: string; broker: boolean; controller: boolean }[];
  }> => JSON.parse((await odradek(["status", "--json", "--dir", place.directory])).stdout) as never;
  const healthy = (): Promise<unknown> => eventually("a healthy cluster", async () => (await status()).healthy);

  async function produce(topic: string, values: readonly string[]): Promise<void> {
    const producer = client().producer();
    await producer.connect();
    await producer.send({ topic, acks: -1, messages: values.map((value) => ({ value })) });
    await producer.disconnect();
  }

  async function consume(topic: string, count: number): Promise<string[]> {
    const consumer = client().consumer({ groupId: `${topic}-${count}` });
    const seen: string[] = [];
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ eachMessage: ({ message }) => Promise.resolve(void seen.push(String(message.value))) });
    await eventually(`${count} records of ${topic}`, () => seen.length >= count);
    await consumer.disconnect();
    return seen;
  }

  test("prints the client addresses, and reports a healthy cluster with one ZooKeeper leader and one controller", async () => {
    expect(running.ready).toMatchObject({
      kafka: [0, 1, 2].map((at) => `localhost:${place.kafkaPort + at}`),
      zookeeper: [3, 4, 5].map((at) => `localhost:${place.kafkaPort + at}`),
    });
    const { nodes, healthy: isHealthy } = await status();
    expect(isHealthy).toBe(true);
    expect(nodes.map(({ member }) => member).toSorted()).toEqual(["follower", "follower", "leader"]);
    expect(nodes.filter(({ controller }) => controller)).toHaveLength(1);
    expect(nodes.map(({ id, pid }) => [String(id), pid])).toEqual(Object.entries(running.ready.pids.nodes));
  });

  test("a topic has a replica on each node, and a group consumes its records", async () => {
    const admin = client().admin();
    await admin.connect();
    await admin.createTopics({ topics: [{ topic: "first", numPartitions: 3 }], waitForLeaders: true });
    const { topics } = await admin.fetchTopicMetadata({ topics: ["first"] });
    expect(topics[0]?.partitions.map(({ replicas }) => replicas.toSorted((a, b) => a - b))).toEqual([
      [1, 2, 3],
      [1, 2, 3],
      [1, 2, 3],
    ]);
    await admin.disconnect();
    await produce("first", ["a", "b", "c"]);
    expect((await consume("first", 3)).toSorted()).toEqual(["a", "b", "c"]);
  });

  test("a killed node is restarted, and the restart is reported", async () => {
    const victim = running.ready.pids.nodes["2"];
    process.kill(victim ?? 0, "SIGKILL");
    await eventually("the death in the output", () =>
      running.process.output.includes("node 2 died (signal SIGKILL): restarting it"),
    );
    await eventually("another process", async () => (await status()).nodes.find(({ id }) => id === 2)?.pid !== victim);
    await healthy();
    await produce("first", ["d"]);
  });

  test("the nodes' logs can be read", async () => {
    const { stdout, code } = await odradek(["logs", "2", "--dir", place.directory]);
    expect(code).toBe(0);
    expect(stdout).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]+Z INFO  broker: Broker started .*brokerId\W+2\b/m);
    expect((await odradek(["logs", "7", "--dir", place.directory])).stderr).toContain("there is no node 7");
  });

  test("a second supervisor of the same directory is refused", async () => {
    const { code, stderr } = await odradek(["up", ...place.flags]);
    expect({ code, stderr }).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`is already running (process ${running.ready.pids.up})`) as string,
    });
  });

  test("down stops everything cleanly, and the next up keeps all the data", async () => {
    expect(await odradek(["down", "--dir", place.directory])).toMatchObject({
      code: 0,
      stdout: `stopped the cluster in ${place.directory}\n`,
    });
    await eventually("the end of up", () => !running.process.running);
    expect(await running.process.stop()).toBe(0);
    expect(await odradek(["down", "--dir", place.directory])).toMatchObject({
      code: 0,
      stdout: `no cluster is running in ${place.directory}\n`,
    });
    expect((await odradek(["status", "--dir", place.directory])).code).toBe(1);
    running = await up(place);
    expect((await consume("first", 4)).toSorted()).toEqual(["a", "b", "c", "d"]);
    for (const node of ["1", "2", "3"]) {
      const printed = readFileSync(`${place.directory}/node-${node}/node.log`, "utf8");
      expect(
        printed.match(/Loading logs after a clean shutdown|Recovering logs after an unclean shutdown/g)?.at(-1),
      ).toBe("Loading logs after a clean shutdown");
    }
  });

  test("Ctrl-C stops everything, and killing the supervisor leaves no process behind", async () => {
    const nodes = Object.values(running.ready.pids.nodes);
    await running.process.stop("SIGKILL");
    await eventually("the nodes' end", () => nodes.every((pid) => !isAlive(pid)));
    running = await up(place);
    expect(await running.process.stop("SIGINT")).toBe(0);
    expect(Object.values(running.ready.pids.nodes).filter(isAlive)).toEqual([]);
  });
});

const places: Place[] = [];
afterEach(() => {
  for (const place of places.splice(0)) place.remove();
});
async function newPlace(): Promise<Place> {
  const place = await freePlace();
  places.push(place);
  return place;
}

describe("stop requests at awkward moments", () => {
  const nodesOf = ({ pids }: Ready): number[] => Object.values(pids.nodes);

  test.each<[string, (ready: Ready) => readonly number[]]>([
    ["the terminal", ({ pids }) => [-pids.up]],
    ["the service", ({ pids }) => [pids.up, ...Object.values(pids.nodes)]],
  ])(
    "a signal to all processes of %s is handled by the supervisor: nodes stop cleanly and are not restarted",
    async (_of, targets) => {
      const place = await newPlace();
      const { process: started, ready } = await up(place, ["setsid"]);
      for (const pid of targets(ready)) process.kill(pid, "SIGTERM");
      expect(await started.ended()).toBe(0);
      expect(started.output).not.toContain("died");
      expect(nodesOf(ready).filter(isAlive)).toEqual([]);
      expect(
        [1, 2, 3].filter((node) => existsSync(`${place.directory}/node-${node}/logs/.kafka_cleanshutdown`)),
      ).toEqual([1, 2, 3]);
    },
  );

  test("a second stop request during a slow shutdown waits for the same shutdown", async () => {
    const { process: started, ready } = await up(await newPlace());
    const [slow = 0] = nodesOf(ready);
    process.kill(slow, "SIGSTOP");
    started.child.kill("SIGINT");
    await new Promise((done) => setTimeout(done, 700));
    started.child.kill("SIGTERM");
    await new Promise((done) => setTimeout(done, 100));
    expect([started.running, isAlive(slow)]).toEqual([true, true]);
    process.kill(slow, "SIGCONT");
    expect(await started.ended()).toBe(0);
  });

  test("another Ctrl-C ends everything at once", async () => {
    const { process: started, ready } = await up(await newPlace());
    const [slow = 0] = nodesOf(ready);
    process.kill(slow, "SIGSTOP");
    started.child.kill("SIGINT");
    await new Promise((done) => setTimeout(done, 700));
    started.child.kill("SIGINT");
    expect(await started.ended()).toBe(1);
    await eventually("the nodes' end", () => nodesOf(ready).every((pid) => !isAlive(pid)));
  });

  test("a stopping node exits if its supervisor is killed first", async () => {
    const place = await newPlace();
    const { process: started, ready } = await up(place);
    const { nodes } = JSON.parse((await odradek(["status", "--json", "--dir", place.directory])).stdout) as {
      nodes: { pid: number; controller: boolean }[];
    };
    // The controller is stopped last.
    const first = nodes.find(({ controller }) => !controller)?.pid ?? 0;
    process.kill(first, "SIGSTOP");
    started.child.kill("SIGTERM");
    await new Promise((done) => setTimeout(done, 1500));
    await started.stop("SIGKILL");
    process.kill(first, "SIGCONT");
    await eventually("the nodes' end", () => nodesOf(ready).every((pid) => !isAlive(pid)));
  });

  test("Ctrl-C during up --detach stops the processes that it started", async () => {
    const place = await newPlace();
    const starting = new ServerProcess(ODRADEK, ["up", "--detach", ...place.flags]);
    await eventually(
      "the start",
      () =>
        existsSync(`${place.directory}/odradek.log`) &&
        readFileSync(`${place.directory}/odradek.log`, "utf8").includes("starting 3 nodes"),
    );
    expect(await starting.stop("SIGINT")).toBe(1);
    expect(await runningCluster(place.directory)).toBeUndefined();
  });
});

describe("startup failures", () => {
  test("a port in use is reported with its flag and its owner, and nothing is left running", async () => {
    const place = await newPlace();
    const server = createServer();
    await new Promise<void>((done) => server.listen(place.kafkaPort + 1, "127.0.0.1", done));
    const { code, stderr } = await odradek(["up", ...place.flags]);
    expect({ code, stderr }).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(
        new RegExp(`port ${place.kafkaPort + 1} is taken by process ${process.pid} .*--kafka-port`),
      ) as string,
    });
    expect(await odradek(["down", "--dir", place.directory])).toMatchObject({
      stdout: `no cluster is running in ${place.directory}\n`,
    });
    // The error's advice must work without any cleanup.
    expect(readdirSync(place.directory)).toEqual([]);
    const elsewhere = await newPlace();
    const { process: started } = await up({ ...place, flags: [...elsewhere.flags, "--dir", place.directory] });
    expect(await started.stop("SIGTERM")).toBe(0);
    server.close();
  });

  test("a node that fails to start stops the cluster, with the reason", async () => {
    const place = await newPlace();
    const { process: first } = await up(place);
    await first.stop("SIGTERM");
    writeFileSync(`${place.directory}/node-3/logs/meta.properties`, "version=0\nbroker.id=9\n");
    const { code, stderr } = await odradek(["up", ...place.flags]);
    expect({ code, stderr }).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/^node 3 did not start: .*node-3\/logs.* belongs to broker 9/m) as string,
    });
  });

  test("a copy of a used node directory is refused, and the suggested command resets it", async () => {
    const place = await newPlace();
    const { process: first } = await up(place);
    await first.stop("SIGTERM");
    const [from, to] = [`${place.directory}/node-1`, `${place.directory}/node-2`];
    rmSync(`${to}/logs`, { recursive: true });
    cpSync(`${from}/logs`, `${to}/logs`, { recursive: true });
    const refused = await odradek(["up", ...place.flags]);
    expect(refused).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/node 2 did not start: .*meta\.properties.*broker 1.*odradek fresh/s) as string,
    });
    expect(await odradek(["fresh", to])).toMatchObject({ code: 2, stderr: expect.stringContaining("--yes") as string });
    expect(await odradek(["fresh", to, "--yes"])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(`removed ${to}/logs/meta.properties`) as string,
    });
    const { process: second } = await up(place);
    expect(await second.stop("SIGTERM")).toBe(0);
  });

  test("a crash-looping node is no longer restarted, and the supervisor exits with 1 after the last node", async () => {
    const place = await newPlace();
    const { process: started, ready } = await up({ ...place, flags: [...place.flags, "--nodes", "1"] });
    writeFileSync(`${place.directory}/node-1/logs/meta.properties`, "version=0\nbroker.id=9\n");
    process.kill(ready.pids.nodes[1] ?? 0, "SIGKILL");
    expect(await started.ended()).toBe(1);
    expect(started.output.match(/node 1 died/g)).toHaveLength(6);
    expect(started.output).toContain("it keeps failing and will not be restarted");
  });

  test("the supervisor exits with a message when too few nodes remain for a quorum", async () => {
    const place = await newPlace();
    const { process: started, ready } = await up(place);
    for (const node of [1, 2, 3])
      writeFileSync(`${place.directory}/node-${node}/logs/meta.properties`, "version=0\nbroker.id=9\n");
    for (const pid of Object.values(ready.pids.nodes)) process.kill(pid, "SIGKILL");
    expect(await started.ended()).toBe(1);
    expect(started.output).toMatch(/2 of 3 nodes keep failing and the others have no quorum|no node is left/);
  });

  test("wrong usage has its own exit code and names the flag", async () => {
    expect(await odradek(["up", "--kafka-port", "many"])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("--kafka-port") as string,
    });
    expect(await odradek(["upp"])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("unknown command") as string,
    });
  });
});

test("a detached start writes nothing to a directory with unrelated files", async () => {
  const place = await freePlace();
  writeFileSync(`${place.directory}/letter.txt`, "Dear");
  expect(await odradek(["up", "--detach", ...place.flags])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("letter.txt") as string,
  });
  expect(readdirSync(place.directory)).toEqual(["letter.txt"]);
  place.remove();
});

test("a detached cluster outlives the command, until down", async () => {
  const place = await newPlace();
  const { code, stdout } = await odradek(["up", "--detach", ...place.flags]);
  expect({ code, stdout }).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(
      /^ready in \d+\.\d s {2}kafka localhost:\d+,localhost:\d+,localhost:\d+ {2}zookeeper localhost:/,
    ) as string,
  });
  expect((await odradek(["status", "--dir", place.directory])).code).toBe(0);
  expect((await odradek(["down", "--dir", place.directory])).code).toBe(0);
  // A refused start leaves the previous start's log unchanged.
  const said = readFileSync(`${place.directory}/odradek.log`, "utf8");
  expect(said).toContain("stopped");
  const refused = await odradek(["up", "--detach", "--nodes", "5", "--dir", place.directory]);
  expect(refused).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^[^\n]*--nodes 5 contradicts[^\n]*\n$/) as string,
  });
  expect(readFileSync(`${place.directory}/odradek.log`, "utf8")).toBe(said + refused.stderr);
});

const NEW_PID_NAMESPACE = ["--map-root-user", "--pid", "--fork", "--mount-proc", "--kill-child"];
const canUnshare = spawnSync("unshare", [...NEW_PID_NAMESPACE, "true"]).status === 0;
if (!canUnshare && process.platform === "linux")
  reportSkipped("odradek down across pid namespaces: unshare can't create one here");

test.runIf(canUnshare)("down stops a cluster in another pid namespace only if it can see the supervisor", async () => {
  const place = await newPlace();
  const one = { ...place, flags: [...place.flags, "--nodes", "1"] };
  const { process: started, ready } = await up(one, ["unshare", ...NEW_PID_NAMESPACE]);
  onTestFinished(() => void started.child.kill("SIGKILL"));
  const dir = ["--dir", place.directory];
  expect(await run("unshare", [...NEW_PID_NAMESPACE, ODRADEK, "down", ...dir])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("not visible from here") as string,
  });
  const { supervisor, nodes } = JSON.parse((await odradek(["status", "--json", ...dir])).stdout);
  expect(supervisor).not.toBe(ready.pids.up);
  expect(readFileSync(`/proc/${supervisor}/cmdline`, "utf8")).toContain(place.directory);
  expect(readFileSync(`/proc/${nodes[0].pid}/cmdline`, "utf8")).toContain(`${place.directory}/node-1`);
  expect((await odradek(["down", ...dir])).code).toBe(0);
  expect(await started.ended()).toBe(0);
});
