import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { afterAll, beforeAll, expect, test } from "vitest";
import { BUILD } from "../../src/lib/build.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

/** zkServer.sh, status, doctor and zk in a directory like the guide's /opt/kafka, from another working directory. */

const place = temporaryDirectory();
const home = join(place.path, "kafka");
const [clientPort, kafkaPort] = [await freePort(), await freePort()];
const zooKeeperFile = join(home, "config/zookeeper.properties");
const pidFile = join(home, "zookeeper/zookeeper_server.pid");
const memberLines = `dataDir=${home}/zookeeper\nclientPort=${clientPort}\nclientPortAddress=127.0.0.1\n`;
let broker: ServerProcess | undefined;

const script = (name: string, ...args: string[]) => run(join(home, "bin", name), args, { cwd: place.path });
const zkServer = (...args: string[]) => script("zkServer.sh", ...args);
const odradek = (line: string) => script("odradek", ...line.split(" "));

function configureBroker(...extra: string[]): void {
  const lines = [
    "broker.id=1",
    `listeners=PLAINTEXT://127.0.0.1:${kafkaPort}`,
    `log.dirs=${home}/logs`,
    `zookeeper.connect=127.0.0.1:${clientPort}/kafka`,
    "offsets.topic.replication.factor=1",
  ];
  writeFileSync(join(home, "config/server.properties"), [...lines, ...extra].join("\n"));
}

/** Without the findings that depend on the machine that runs the test. */
async function findings() {
  const { stdout } = await odradek("doctor --json");
  const all = (JSON.parse(stdout) as { findings: { check: string; code: string }[] }).findings;
  return all.filter(({ check }) => !["disks", "limits", "units"].includes(check));
}

beforeAll(() => {
  for (const path of ["bin", "dist/bundle", "package.json"])
    cpSync(join(packageRoot, path), join(home, path), { recursive: true });
  symlinkSync(join(packageRoot, "node_modules"), join(home, "node_modules"));
  for (const name of ["config", "zookeeper"]) mkdirSync(join(home, name));
  writeFileSync(zooKeeperFile, memberLines);
  configureBroker();
});

afterAll(async () => {
  await broker?.stop("SIGKILL");
  await zkServer("stop");
  place.remove();
});

test("doctor checks the files of a node that does not run", async () => {
  expect(await findings()).toMatchObject([{ severity: "warning", code: "not-running" }]);
  configureBroker("num.partitions=many");
  writeFileSync(zooKeeperFile, `${memberLines}no.such.key=1\n`);
  expect(await findings()).toMatchObject([
    { code: "config-error", message: expect.stringContaining("server.properties:6: num.partitions=many") },
    { code: "config-warning", message: expect.stringContaining("zookeeper.properties:4") },
    { code: "not-running" },
  ]);
  const { code, stdout } = await odradek("doctor");
  expect(code).toBe(1);
  expect(stdout).toMatch(/^PROBLEM +Config files$/m);
  if (home.startsWith("/tmp/")) expect(stdout).toContain(`dataDir is ${home}/zookeeper.`);
  configureBroker();
  writeFileSync(zooKeeperFile, memberLines);
});

test("zkServer.sh starts a member once, and reports its mode", async () => {
  const found = `Client port found: ${clientPort}. Client address: 127.0.0.1. Client SSL: false.\n`;
  const stderr = `Using config: ${zooKeeperFile}\n`;
  expect(await zkServer("status")).toEqual({
    code: 1,
    stdout: `${found}Error contacting service. It is probably not running.\n`,
    stderr,
  });
  expect(await zkServer("start")).toEqual({ code: 0, stdout: "Starting zookeeper ... STARTED\n", stderr });
  expect(await zkServer("status")).toEqual({ code: 0, stdout: `${found}Mode: standalone\n`, stderr });
  expect(await zkServer("start")).toMatchObject({
    code: 1,
    stdout: `Starting zookeeper ... already running as process ${readFileSync(pidFile, "utf8")}.\n`,
  });
});

test("the commands find the node's cluster by themselves", async () => {
  broker = new ServerProcess(join(home, "bin/kafka-server-start.sh"), [join(home, "config/server.properties")]);
  await eventually("the cluster is healthy", async () => (await odradek("status")).code === 0);
  expect((await odradek("status")).stdout).toMatch(
    new RegExp(`^broker +1 +127.0.0.1:${kafkaPort} up, controller +${BUILD.version}-\\S+$`, "m"),
  );
  expect(await odradek("topics create orders")).toMatchObject({ code: 0 });
  expect(await odradek("zk ls -R /brokers/ids")).toEqual({
    code: 0,
    stdout: "/brokers/ids\n/brokers/ids/1\n",
    stderr: "",
  });
  expect(await odradek("zk create /negative -- -1")).toMatchObject({ code: 0 });
  expect(await odradek("zk get /negative")).toMatchObject({ stdout: "-1\n" });
  expect(await odradek(`zk 127.0.0.1:${clientPort} stat /brokers`)).toMatchObject({ code: 1 });
  const transactions = { severity: "warning", message: expect.stringMatching(/^transaction.state.log.replication/) };
  expect(await findings()).toMatchObject([transactions]);
  configureBroker("broker.id=2");
  expect(await findings()).toMatchObject([
    { code: "foreign-log-directory", fix: expect.stringContaining(`odradek fresh ${home} --yes`) },
    { code: "address-in-use" },
    { code: "broker-down" },
    transactions,
  ]);
  await broker.stop();
});

test("zkServer.sh restarts and stops the member, and signals no other process", async () => {
  writeFileSync(zooKeeperFile, `${memberLines}tickTime=soon\n`);
  expect(await zkServer("restart")).toMatchObject({
    code: 1,
    stdout: "",
    stderr: expect.stringContaining("tickTime=soon"),
  });
  writeFileSync(zooKeeperFile, memberLines);
  expect((await zkServer("restart")).stdout).toBe("Stopping zookeeper ... STOPPED\nStarting zookeeper ... STARTED\n");
  writeFileSync(zooKeeperFile, `${memberLines}tickTime=soon\n`);
  expect((await zkServer("stop")).stdout).toBe("Stopping zookeeper ... STOPPED\n");
  expect(await zkServer("start")).toMatchObject({ code: 1, stdout: "Starting zookeeper ... FAILED TO START\n" });
  writeFileSync(zooKeeperFile, memberLines);
  expect((await zkServer("stop")).stdout).toContain(`no zookeeper to stop (could not find file ${pidFile})`);

  const bystander = new ServerProcess(process.execPath, ["-e", "setTimeout(() => {}, 60000)"]);
  writeFileSync(pidFile, String(bystander.child.pid));
  await zkServer("stop");
  expect([bystander.running, existsSync(pidFile)]).toEqual([true, false]);
  await bystander.stop();
});

test("zkServer.sh takes zoo.cfg from ZOOCFGDIR, and runs in the foreground", async () => {
  const directory = join(place.path, "conf");
  mkdirSync(directory);
  writeFileSync(join(directory, "zoo.cfg"), memberLines);
  const member = new ServerProcess(join(home, "bin/zkServer.sh"), ["start-foreground"], {
    env: { ZOOCFGDIR: directory },
  });
  try {
    await eventually("the member serves", async () => (await zkServer("--config", directory, "status")).code === 0);
    expect(member.output).toContain(`Using config: ${directory}/zoo.cfg`);
    expect(await zkServer("start")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`port ${clientPort} is in use`),
    });
  } finally {
    expect(await member.stop()).toBe(0);
  }
});
