import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { canListProcesses, processTable } from "../support/harness/process-table.ts";
import { eventually, freePort, run, temporaryDirectory } from "../support/harness/processes.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const SCRIPT = resolve(import.meta.dirname, "../../bin/kafka-server-start.sh");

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
