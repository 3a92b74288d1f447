import { existsSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const KAFKA = resolve(import.meta.dirname, "../../bin/kafka-server-start.sh");
const PATIENTLY = { timeout: 60_000, interval: 100 };

test("without a quorum, SIGTERM ends a broker with 0 and a clean-shutdown marker, also during startup", async () => {
  const [directory, member] = [temporaryDirectory(), await startOurZooKeeper()];
  onTestFinished(() => directory.remove());
  onTestFinished(() => member.stop());
  const start = async (name: string, id: number, awaited: string) => {
    const [config, logs] = [join(directory.path, `${name}.properties`), join(directory.path, name)];
    writeFileSync(
      config,
      `broker.id=${id}\nlisteners=PLAINTEXT://127.0.0.1:${await freePort()}\nlog.dirs=${logs}\n` +
        `zookeeper.connect=127.0.0.1:${member.port}\n`,
    );
    const broker = new ServerProcess(KAFKA, [config]);
    onTestFinished(async () => void (await broker.stop("SIGKILL")));
    await expect.poll(() => broker.output, PATIENTLY).toContain(awaited);
    return async (signal: NodeJS.Signals = "SIGTERM") => {
      const began = performance.now();
      const code = await broker.stop(signal);
      const isInTime = performance.now() - began < 10_000;
      return { code, isInTime, isClean: existsSync(join(logs, ".kafka_cleanshutdown")) };
    };
  };
  const stopController = await start("controller", 1, "Broker started");
  const stopServing = await start("serving", 2, "Broker started");
  // The broker id is taken, so this one waits with its logs open.
  const stopStarting = await start("starting", 2, "waiting for the other session to expire");
  await member.kill();
  await stopController("SIGKILL");
  const clean = { code: 0, isInTime: true, isClean: true };
  expect(await Promise.all([stopServing(), stopStarting()])).toEqual([clean, clean]);
}, 120_000);
