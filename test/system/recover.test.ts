import { chmodSync, chownSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK, odradek, up } from "../support/clusters/local-cluster.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

const script = (name: string): string => join(dirname(ODRADEK), name);

test("a broker that logs in with SCRAM gets its records back, and stays closed", { timeout: 180_000 }, async () => {
  const directory = temporaryDirectory();
  const { path } = directory;
  onTestFinished(() => directory.remove());
  const [zookeeper, kafka] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const [memberFile, brokerFile] = [`${path}/zk.cfg`, `${path}/1.cfg`];
  writeFileSync(
    memberFile,
    `dataDir=${path}/zk\ndataLogDir=${path}/zklog\nclientPort=${zookeeper.split(":")[1]}\nadmin.enableServer=false\n`,
  );
  writeFileSync(
    brokerFile,
    `broker.id=1
    listeners=SASL_PLAINTEXT://${kafka}
    log.dirs=${path}/a,${path}/b
    num.partitions=2
    zookeeper.connect=${zookeeper}
    security.inter.broker.protocol=SASL_PLAINTEXT
    sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN
    sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256
    listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=\
org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="secret";
    listener.name.sasl_plaintext.plain.sasl.jaas.config=\
org.apache.kafka.common.security.plain.PlainLoginModule required user_guest="secret";
    authorizer.class.name=kafka.security.authorizer.AclAuthorizer
    allow.everyone.if.no.acl.found=true
    super.users=User:broker\n`,
  );
  const start = (name: string, file: string): ServerProcess => {
    const server = new ServerProcess(script(`${name}-server-start.sh`), [file]);
    onTestFinished(async () => void (await server.stop("SIGKILL")));
    return server;
  };
  const kcat = (user: string, args: string, input = "") => {
    const login = `-X sasl.mechanism=${user === "guest" ? "PLAIN" : "SCRAM-SHA-256"} -X sasl.username=${user} -X sasl.password=secret`;
    return run("kcat", `-b ${kafka} -X security.protocol=SASL_PLAINTEXT ${login} ${args}`.split(" "), { input });
  };
  const serving = () =>
    eventually("the broker serves", async () => (await kcat("broker", "-L -m 2")).code === 0, 60_000);
  const recover = (...more: string[]) =>
    odradek(["recover", "--server-config", brokerFile, "--zookeeper-config", memberFile, ...more]);

  let member = start("zookeeper", memberFile);
  const user = `--zookeeper ${zookeeper} --alter --entity-type users --entity-name broker --add-config SCRAM-SHA-256=[password=secret]`;
  expect(await run(script("kafka-configs.sh"), user.split(" "))).toMatchObject({ code: 0 });
  const broker = start("kafka", brokerFile);
  await serving();
  const records = Array.from({ length: 5000 }, (_, index) => `${index}\n`).join("");
  expect(
    await kcat("guest", "-P -t t -p 1 -X batch.num.messages=100 -X enable.idempotence=true", records),
  ).toMatchObject({ code: 0 });
  await Promise.all([broker.stop("SIGKILL"), member.stop()]);
  for (const name of ["zk", "zklog"]) rmSync(`${path}/${name}`, { recursive: true });

  member = start("zookeeper", memberFile);
  const refusing = start("kafka", brokerFile);
  await refusing.ended();
  expect(refusing.output).toContain("odradek recover");
  expect(await recover("--yes")).toMatchObject({ code: 1, stderr: expect.stringContaining("still run: member 1") });
  await member.stop();
  const before = readdirSync(path, { recursive: true });
  const { stdout: report } = await recover("--report");
  expect(JSON.parse(report)[0].broker.logs).toContainEqual(expect.objectContaining({ partition: 1, offset: 5000 }));
  expect((await recover("--dry-run")).stdout).toContain("t with 2 partitions");
  expect((await recover()).stderr).toContain("confirm with --yes");
  expect(readdirSync(path, { recursive: true })).toEqual(before);

  const owner = process.getuid?.() || 65_534;
  chmodSync(path, 0o755);
  for (const name of before.map(String)) if (name.startsWith("zk")) chownSync(`${path}/${name}`, owner, -1);
  writeFileSync(`${path}/1.json`, report);
  expect(await recover("--yes", "--with", `${path}/1.json`)).toMatchObject({ code: 0, stderr: "" });
  expect(statSync(`${path}/zk/version-2/currentEpoch`).uid).toBe(owner);
  expect((await recover("--yes")).stdout).toContain("Nothing to recover");
  start("zookeeper", memberFile);
  start("kafka", brokerFile);
  await serving();
  expect((await kcat("broker", "-C -t t -e -q")).stdout).toBe(records);
  expect((await kcat("guest", "-C -t t -e")).stderr).toMatch(/authorization failed/i);
});

test("a local cluster whose members have all lost their data is rebuilt", { timeout: 180_000 }, async () => {
  const place = await freePlace();
  onTestFinished(() => place.remove());
  const kcat = async (args: string, input = ""): Promise<string> => {
    const { process: cluster, ready } = await up(place);
    try {
      return (await run("kcat", ["-b", ready.kafka.join(), ...args.split(" ")], { input })).stdout;
    } finally {
      await cluster.stop();
    }
  };
  await kcat("-P -t t -p 0", "one\ntwo\n");
  for (const name of readdirSync(place.directory, { recursive: true }).map(String))
    if (name.endsWith("/version-2")) rmSync(join(place.directory, name), { recursive: true });
  const { stdout } = await odradek(["recover", "--dir", place.directory, "--yes", "--json"]);
  expect(JSON.parse(stdout)).toMatchObject({ kind: "rebuild", changed: true });
  expect(await kcat("-C -t t -e -q")).toBe("one\ntwo\n");
});

test(
  "a second run applies the backup that the first lacked, although a scheduled one has run since",
  { timeout: 180_000 },
  async () => {
    const place = await freePlace();
    const backup = temporaryDirectory();
    onTestFinished(() => backup.remove());
    onTestFinished(() => place.remove());
    const succeed = async (line: string): Promise<string> => {
      const result = await odradek([...line.split(" "), "--dir", place.directory]);
      expect(result).toMatchObject({ code: 0 });
      return result.stdout;
    };
    const whileUp = async (work: () => Promise<void>): Promise<void> => {
      const { process: cluster } = await up({ ...place, flags: [...place.flags, "--secure"] });
      try {
        await work();
      } finally {
        await cluster.stop();
      }
    };
    await whileUp(async () => {
      await succeed("topics create t --config retention.ms=7654321");
      await succeed("acls add --principal till --producer --topic t");
      await succeed(`backup ${backup.path}`);
    });
    for (const name of readdirSync(place.directory, { recursive: true }).map(String))
      if (name.endsWith("/version-2")) rmSync(join(place.directory, name), { recursive: true });
    await succeed("recover --yes");
    await whileUp(async () => {
      await succeed(`backup ${backup.path}`);
      const again = `recover --backup ${backup.path} --yes --json`;
      expect(JSON.parse(await succeed(again))).toMatchObject({ kind: "settings", changed: true });
      await eventually("the ACL is back", async () => (await succeed("acls list")).includes("till"));
      expect(await succeed("retention confirm --yes")).toContain("7654321");
      expect(JSON.parse(await succeed(again))).toMatchObject({ kind: "nothing" });
    });
  },
);
