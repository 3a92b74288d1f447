import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { parseShellArguments } from "./arguments.ts";
import { javaDate } from "./format.ts";
import { Shell } from "./shell.ts";

/** test/interop/zookeeper-shell.test.ts compares each command with Apache's. These are the cases that it cannot. */

function setUp(connect = "zookeeper:2181") {
  const { world, clientNode, zookeeperNode } = new SimulatedBrokers(0);
  const io = new PrintedIo(clientNode.host);
  const output = { out: io.out, err: io.err, bytes: (data: Buffer) => io.out(data.toString()) };
  const shell = new Shell(io.host, { connect, sessionTimeoutMs: 6000, banner: false }, output);
  const type = async (...lines: string[]) => {
    io.stdout = io.stderr = "";
    for (const line of lines) await world.settle(shell.runLine(line));
    return io.stdout + io.stderr;
  };
  return { world, shell, type, zookeeperNode };
}

test("completes commands and paths", async () => {
  const { world, shell, type } = setUp();
  await type("create /brokers", "create /brokers/ids", "create /brokers/topics");
  const complete = async (line: string) => (await world.settle(shell.complete(line)))[0];
  expect(await complete("del")).toEqual(["delete ", "deleteall ", "delquota "]);
  expect(await complete("ls /b")).toEqual(["/brokers"]);
  expect(await complete("get -s /brokers/")).toEqual(["/brokers/ids", "/brokers/topics"]);
  for (const line of ["ls /missing/", "ls //a/", "set /brokers l"]) expect(await complete(line)).toEqual([]);
});

test("paths are relative to the chroot", async () => {
  const { type } = setUp();
  await type("create /kafka", "connect zookeeper:2181/kafka");
  expect(await type("create -s /n-", "ls /")).toBe("[n-0000000000]\nCreated /n-0000000000\n");
  expect(await type("config -c")).toBe(" \n");
});

test("deletes nothing that was not meant", async () => {
  const { type } = setUp();
  await type("create /a", "set /a x");
  expect(await type("delete /a 0")).toContain("version No is not valid : /a");
  expect(await type("deleteall /", "ls /")).toBe("[a, zookeeper]\nArguments are not valid : /\n");
});

test("deleteall removes a tree with more znodes than it sends at once, and names one that it may not delete", async () => {
  const { type } = setUp();
  const branches = Array.from({ length: 200 }, (_, at) => [`/a/${at}`, `/a/${at}/b`, `/a/${at}/b/c`]);
  await type(...["/a", ...branches.flat(), "/kept", "/kept/b"].map((path) => `create ${path}`));
  expect(await type("deleteall /a", "ls /")).toBe("[kept, zookeeper]\n");
  await type("setAcl /kept world:anyone:ra");
  expect(await type("deleteall /kept", "ls /kept")).toBe("[b]\nAuthentication is not valid : /kept/b\n");
});

test("a mistake that ends Apache's shell is one line here", async () => {
  const { shell, type } = setUp();
  await type("create /a", "create /a/b", "setquota -n 1 /a");
  expect(await type("set -v x /a 1", "setquota -n 1 /c", "setquota -n 1 /a/b", "redo x")).toBe(
    "-v argument must be an int value\n/c does not exist.\n" +
      "/a/b has a parent /zookeeper/quota/a which has a quota\nCommand index out of range\n",
  );
  await type("connect zookeeper:x");
  expect(shell.exitCode).toBe(1);
  expect(await type("ls /a")).toBe("[b]\n");
});

test("says why there is no session", async () => {
  const { shell, type } = setUp("zookeeper:2182");
  expect(await type("ls /")).toBe(
    "No session with ZooKeeper. zookeeper:2182: connection refused\nKeeperErrorCode = ConnectionLoss for /\n",
  );
  expect(shell.exitCode).toBe(1);
});

test("a request whose connection breaks fails, and is not sent again", async () => {
  const { type, zookeeperNode } = setUp();
  await type("ls /");
  zookeeperNode.kill();
  expect(await type("create -s /n-")).toMatch(/state:Disconnected[^]*ConnectionLoss for \/n-\n$/);
});

test("takes the address as Kafka's script and as zkCli.sh do", () => {
  const expected = { connect: "zk:2181", sessionTimeoutMs: 5000, words: ["ls", "-R", "/"] };
  for (const line of ["zk:2181 -timeout 5000 ls -R /", "-timeout 5000 -server zk:2181 ls -R /"])
    expect(parseShellArguments(line.split(" "))).toEqual(expected);
  expect(() => parseShellArguments(["zk", "-timeout"])).toThrow("no argument found for option -timeout");
  expect(parseShellArguments(["zk", "-zk-tls-config-file", "f", "ls"])).toMatchObject({
    tlsConfigFile: "f",
    words: ["ls"],
  });
});

test("prints times as Java does", () => {
  expect(["UTC", "Asia/Shanghai", "Europe/Berlin", "America/New_York"].map((zone) => javaDate(0, zone))).toEqual([
    "Thu Jan 01 00:00:00 UTC 1970",
    "Thu Jan 01 08:00:00 CST 1970",
    "Thu Jan 01 01:00:00 CET 1970",
    "Wed Dec 31 19:00:00 EST 1969",
  ]);
});
