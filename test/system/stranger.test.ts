import { cpSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { ODRADEK } from "../support/clusters/local-cluster.ts";
import { writeFailureFiles } from "../support/commands/failure-files.ts";
import { casesAt, OTHER_CLUSTER } from "../support/commands/failure-table.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

/** Commands reach only the cluster of their directory, and name the others. */

const host = realHost({ logLevel: "silent" });
const root = temporaryDirectory();
afterAll(() => root.remove());

/** A working directory, whose cluster is in ./odradek-data. */
async function project(name: string) {
  const cwd = `${root.path}/${name}`;
  mkdirSync(cwd, { recursive: true });
  const wordsOf = await writeFailureFiles(host.disk, cwd);
  const env = { HOME: root.path, XDG_CONFIG_HOME: root.path };
  const odradek = (line: string, input = "a\n") => run(ODRADEK, wordsOf(line), { cwd, env, input, timeoutMs: 30_000 });
  const succeed = async (line: string, input?: string): Promise<string> => {
    const { code, stdout, stderr } = await odradek(line, input);
    expect(code, `${line}: ${stderr}`).toBe(0);
    return stdout;
  };
  const background = (line: string): ServerProcess => {
    const started = new ServerProcess(ODRADEK, wordsOf(line), { cwd, env });
    onTestFinished(async () => void (await started.stop("SIGKILL")));
    return started;
  };
  const up = async (flags = "") => JSON.parse(await succeed(`up --detach --json --nodes 1 ${flags}`.trim()));
  return { cwd, data: `${cwd}/odradek-data`, odradek, succeed, background, up };
}

const portOf = ([address]: string[]): string => address.split(":")[1];
const portsOf = (ready): string => `--kafka-port ${portOf(ready.kafka)} --zookeeper-port ${portOf(ready.zookeeper)}`;
const printed = (started: ServerProcess, text: RegExp) => eventually(String(text), () => text.test(started.output));

/** Every znode with its versions, and the size of every log segment. */
async function contents(zookeeper: string, directory: string): Promise<string[]> {
  const client = new ZooKeeperClient(host, { connect: zookeeper, sessionTimeoutMs: 10_000 });
  client.start();
  const znodes = async (path: string): Promise<string[]> => {
    const { children, stat } = (await client.getChildren(path || "/")).value;
    const below = await Promise.all(children.toSorted().map((name) => znodes(`${path}/${name}`)));
    const isRenewedByBroker = path.startsWith("/brokers/generations/") || path === "/brokers/fastest-rate";
    return [isRenewedByBroker ? path : `${path} ${stat.mzxid} ${stat.aversion}`, ...below.flat()];
  };
  const logs = `${directory}/node-1/logs`;
  const segments = readdirSync(logs, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".log"));
  try {
    return [...(await znodes("")), ...segments.toSorted().map((name) => `${name} ${statSync(`${logs}/${name}`).size}`)];
  } finally {
    await client.close();
  }
}

describe("with another cluster on the ports of a stopped one", () => {
  let own;
  let stranger;
  let ready;
  let before: string[];
  const expectUnchanged = async () => expect(await contents(ready.zookeeper[0], stranger.data)).toEqual(before);

  beforeAll(async () => {
    [own, stranger] = [await project("own"), await project("stranger")];
    const services = `--faults --registry --console-port ${await freePort()} --registry-port ${await freePort()}`;
    const flags = `--topic t:1 --set offsets.topic.num.partitions=1 --set transaction.state.log.num.partitions=1 ${services}`;
    const first = await own.up(`--free-ports ${flags}`);
    await own.succeed("produce t");
    await own.succeed("backup BACKUP");
    // A crash leaves the addresses of the console and the registry in the directory.
    for (const pid of [first.pids.up, ...Object.values(first.pids.nodes)]) process.kill(pid, "SIGKILL");
    await eventually("the ports are free", async () => {
      const { code, stdout } = await stranger.odradek(`up --detach --json --nodes 1 ${portsOf(first)} ${flags}`);
      ready = code === 0 ? JSON.parse(stdout) : undefined;
      return code === 0;
    });
    for (const line of [
      "produce t --transactional-id x",
      "groups reset g --topic t --to-earliest --execute",
      "users create alice --password-file PASSWORD",
      "quotas set --user bob producer_byte_rate=2M",
      "schemas register s schema.avsc",
    ])
      await stranger.succeed(line);
    before = await contents(ready.zookeeper[0], stranger.data);
  });
  afterAll(() => stranger.succeed("down"));

  for (const { line, code, message } of casesAt("stopped")) {
    test(`odradek ${line}`, async () => {
      const ended = await own.odradek(line);
      expect([ended.code, ended.stdout + ended.stderr]).toEqual([code, expect.stringMatching(message)]);
      await expectUnchanged();
    });
  }

  test("status shows none of its servers as the directory's", async () => {
    const { nodes } = JSON.parse((await own.odradek("status --json")).stdout);
    expect(nodes).toEqual([{ id: 1, broker: false, controller: false }]);
  });

  test("odradek console", async () => {
    const started = own.background("console --port 0");
    await printed(started, /^console http/m);
    expect(started.output).toMatch(OTHER_CLUSTER);
    const [url] = /http:\S+/.exec(started.output);
    for (const [method, path] of [
      ["DELETE", "topics/t"],
      ["GET", "zookeeper/znode?path=/brokers"],
    ]) {
      const response = await fetch(`${url}/api/${path}`, { method, headers: { "content-type": "application/json" } });
      expect(await response.json()).toMatchObject({ error: { code: "ERR_OTHER_CLUSTER" } });
    }
    const read = async (path) => (await fetch(`${url}/api/${path}`)).json();
    await eventually("the member is down", async () => (await read("zookeeper")).members[0].role === "down");
    const report = JSON.stringify(await read("findings"));
    expect(report).toContain("belongs to another cluster, and this cluster does not respond");
    await expectUnchanged();
  });

  test("an address that the user gives is used as it is", async () => {
    expect(await own.succeed(`topics list --bootstrap ${ready.kafka[0]}`)).toMatch(/^t$/m);
    await own.succeed(`zk --zookeeper ${ready.zookeeper[0]} create /given`);
    await own.succeed("zk", `connect ${ready.zookeeper[0]}\ndelete /given\n`);
  });

  // Last, because it changes the stranger.
  test("a ZooKeeper without a cluster id is a stranger too", async () => {
    await stranger.succeed("zk deleteall /cluster");
    const { code, stderr } = await own.odradek("zk deleteall /config");
    expect([code, stderr]).toEqual([1, expect.stringMatching(/another ZooKeeper responds.*was not changed/s)]);
    expect((await own.odradek("status")).stderr).toContain("is stopped: start it");
    // A running cluster's own member stays writable without the id.
    await stranger.succeed("zk create /config/kept");
  });
});

describe("a directory's own cluster", () => {
  let app;
  let first;
  beforeAll(async () => {
    app = await project("app");
    first = await app.up("--free-ports --no-console --registry --registry-port 0 --topic t:1");
    writeFileSync(`${app.cwd}/order.avsc`, '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}');
    await app.succeed("schemas register t-value order.avsc");
    await app.succeed("produce t --subject t-value", '{"id":7}\n{"id":8}\n');
  });
  afterAll(() => app.succeed("down"));

  test.each(["topics list", "status", "schemas list", "fault list"])(
    "is named by %s in a subdirectory",
    async (line) => {
      const { code, stdout, stderr } = await (await project("app/src/deep")).odradek(line);
      expect([code === 0, stdout]).toEqual([false, ""]);
      expect(stderr).toContain(`\na cluster is running in ${app.data}: to use it, add --dir ${app.data}\n`);
    },
  );

  test("is said to be stopped at once, and a command waits for a later up, which keeps the free ports", async () => {
    await app.succeed("down");
    expect((await (await project("app/src")).odradek("logs")).stderr).toContain(`there is a cluster in ${app.data}:`);
    for (const line of ["status", "zk ls /"])
      expect((await app.odradek(line)).stderr).toContain("is stopped: start it");
    const waiting = app.background("topics list");
    await printed(waiting, /^the cluster in \S+ is stopped: start it with odradek up --dir \S+$/m);
    const consuming = app.background("consume t --from-beginning --print offset");
    await printed(consuming, /is stopped: start it/);
    const { stdout, stderr } = await app.odradek("up --detach --json --no-console --free-ports");
    expect(JSON.parse(stdout)).toMatchObject({ kafka: first.kafka, zookeeper: first.zookeeper });
    expect(stderr).toMatch(/^starting without a schema registry.*add --registry\n$/);
    await printed(waiting, /^t$/m);
    await printed(consuming, /^Offset:1$/m);
  });

  test("has records that consume says need the registry, unless their bytes are asked for", async () => {
    expect((await app.odradek("consume t --to-end")).stderr).toMatch(/^warning: a value of t .*--registry[^\n]*\n$/);
    for (const option of ["--raw", "--value-format hex", "--print offset"])
      expect(await app.odradek(`consume t --to-end ${option}`)).toMatchObject({ code: 0, stderr: "" });
  });

  test("may be destroyed and started again beside a console that goes on running", async () => {
    const started = app.background("console --port 0");
    await printed(started, /^console http/m);
    const topics = async () => (await fetch(`${/http:\S+/.exec(started.output)[0]}/api/topics`)).text();
    await eventually("the console shows the topic", async () => (await topics()).includes('"t"'));
    await app.succeed("down");
    rmSync(app.data, { recursive: true });
    await app.up(`${portsOf(first)} --no-console --topic second:1`);
    expect(await app.succeed("topics list")).toBe("second\n");
    await eventually("the console shows the new topic", async () => (await topics()).includes('"second"'));
  });
});

test("a broker that runs with --override log.dirs is known by that directory, not by its file's", async () => {
  const { cwd, odradek, succeed } = await project("overridden");
  const [kafkaPort, zookeeperPort] = [await freePort(), await freePort()];
  for (const name of ["stale", "node/config"]) mkdirSync(`${cwd}/${name}`, { recursive: true });
  writeFileSync(`${cwd}/stale/meta.properties`, "version=0\nbroker.id=1\ncluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n");
  writeFileSync(`${cwd}/zk.properties`, `dataDir=${cwd}/zk\nclientPort=${zookeeperPort}\n`);
  writeFileSync(
    `${cwd}/node/config/server.properties`,
    `broker.id=1\nlisteners=PLAINTEXT://localhost:${kafkaPort}\nlog.dirs=${cwd}/stale\nzookeeper.connect=localhost:${zookeeperPort}\n`,
  );
  const start = (script, args) => {
    const started = new ServerProcess(ODRADEK.replace(/odradek$/, script), args, { cwd });
    onTestFinished(async () => void (await started.stop("SIGKILL")));
    return started;
  };
  start("zookeeper-server-start.sh", ["zk.properties"]);
  const broker = start("kafka-server-start.sh", ["node/config/server.properties", "--override", "log.dirs=in use"]);
  await printed(broker, /Broker started/);
  expect(await succeed("topics create t --dir node")).toContain("created topic t");

  // The same addresses in another node's file are still a stranger's.
  cpSync(`${cwd}/node`, `${cwd}/copy`, { recursive: true });
  expect(await odradek("topics list --dir copy")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("another cluster responds"),
  });
});
