import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { canListProcesses, processTable } from "../support/harness/process-table.ts";
import { eventually, freePort, run, temporaryDirectory } from "../support/harness/processes.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const SCRIPT = resolve(import.meta.dirname, "../../bin/kafka-server-start.sh");

function directoryOfTest(): string {
  const place = temporaryDirectory();
  onTestFinished(() => place.remove());
  return place.path;
}

test.runIf(canListProcesses())(
  "kafka-server-start.sh -daemon applies --override to the file's settings, and logs to LOG_DIR/kafkaServer.out",
  async () => {
    const zookeeper = await startOurZooKeeper();
    const place = temporaryDirectory();
    const { path } = place;
    const [config, log, port] = [join(path, "server.properties"), join(path, "kafkaServer.out"), await freePort()];
    writeFileSync(
      config,
      `broker.id=1\nlisteners=PLAINTEXT://127.0.0.1:1\nlog.dirs=${path}/logs\nzookeeper.connect=127.0.0.1:${zookeeper.port}\n`,
    );
    const overrides = ["--override", "broker.id=9", "--override", `listeners=PLAINTEXT://127.0.0.1:${port}`];
    overrides.push("--override", "password.encoder.secret=hunter2", "--override=ssl.key.password=hunter2");
    expect(await run("env", [`LOG_DIR=${path}`, SCRIPT, "-daemon", config, ...overrides])).toEqual({
      code: 0,
      stdout: "",
      stderr: "",
    });
    const listed = () => processTable().find(({ command }) => command.includes(`kafka.Kafka ${config}`));
    const { pid } = await eventually("the broker", listed);
    try {
      await eventually(
        "it serves",
        () =>
          existsSync(log) &&
          readFileSync(log, "utf8").includes(`"brokerId":9,"listeners":"PLAINTEXT://127.0.0.1:${port}`),
      );
      expect(readFileSync(log, "utf8")).toContain("[KafkaServer id=9] started");
      expect(readFileSync(log, "utf8")).toContain(`"logDirs":"${path}/logs"`);
      const second = await run(SCRIPT, ["-daemon", config, ...overrides], { env: { LOG_DIR: path } });
      expect(second).toMatchObject({ code: 1, stderr: expect.stringContaining(`${path}/logs`) });
      const commandLine = listed()?.command;
      expect(commandLine).toContain(` --no-java kafka.Kafka ${config} --override broker.id=9 `);
      expect(commandLine).not.toContain("hunter2");
      await run("env", [`MAINPID=${pid}`, SCRIPT.replace("start.sh", "stop.sh")]);
      await eventually("it stops", () => readFileSync(log, "utf8").includes("Broker shut down"));
    } finally {
      await run("sh", ["-c", `kill -9 ${pid}`]);
      await zookeeper.stop();
      place.remove();
    }
  },
);

test("kafka-server-start.sh exits with 1 on invalid arguments and overrides", async () => {
  expect(await run(SCRIPT, [])).toMatchObject({ code: 1, stdout: "" });
  expect(await run(SCRIPT, ["/nowhere/server.properties"])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("/nowhere/server.properties") as string,
  });
  expect((await run(SCRIPT, ["/nowhere/server.properties", "--override", "broker.id"])).code).toBe(1);
});

test.each([
  ["kafka", "kafkaServer.out"],
  ["zookeeper", "zookeeper.out"],
])("%s-server-start.sh -daemon prints why its server has failed at once, and exits with 1", async (server, output) => {
  const path = directoryOfTest();
  const script = SCRIPT.replace("kafka-server", `${server}-server`);
  const { code, stderr } = await run(script, ["-daemon", "/nowhere/file"], { env: { LOG_DIR: path } });
  const reason = readFileSync(join(path, output), "utf8");
  expect(reason).toContain("/nowhere/file");
  expect([code, stderr]).toEqual([1, `${reason}The server has not started. Its output is in ${path}/${output}\n`]);
});

test("-daemon prints the output of a server that ends without giving a reason", async () => {
  const path = directoryOfTest();
  expect(
    await run(SCRIPT, ["-daemon", "file"], { env: { LOG_DIR: path, NODE_OPTIONS: "--unheard-of" } }),
  ).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("--unheard-of"),
  });
});

test.runIf(canListProcesses())(
  "a member names its data directories, and its shell refuses an endless line",
  async () => {
    const path = directoryOfTest();
    const [config, port] = [join(path, "zookeeper.properties"), await freePort()];
    writeFileSync(config, `dataDir=data\ndataLogDir=log\nclientPort=${port}\nclientPortAddress=127.0.0.1\n`);
    const script = SCRIPT.replace("kafka-server", "zookeeper-server");
    expect(await run(script, ["-daemon", config], { cwd: path, env: { LOG_DIR: path } })).toMatchObject({ code: 0 });
    const { pid } = await eventually("the member", () =>
      processTable().find(({ command }) => command.includes(config)),
    );
    onTestFinished(() => void process.kill(pid, "SIGKILL"));
    await eventually("its first line", () => readFileSync(join(path, "zookeeper.out"), "utf8").includes("Starting"));
    expect(readFileSync(join(path, "zookeeper.out"), "utf8")).toMatch(
      /"dataDir":"\/[^"]+\/data","dataLogDir":"\/[^"]+\/log"/,
    );
    const shell = SCRIPT.replace("kafka-server-start", "zookeeper-shell");
    expect(await run("sh", ["-c", `head -c 100000000 /dev/zero | "$0" 127.0.0.1:${port}`, shell])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("line 1: longer than the limit of 16,777,216 bytes"),
    });
  },
);
