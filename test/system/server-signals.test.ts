import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

test("a broker and a member log a diagnosis on SIGQUIT, and survive it and other harmless signals", async () => {
  const place = temporaryDirectory();
  onTestFinished(() => place.remove());
  const start = (script: string, ...settings: string[]) => {
    const file = join(place.path, `${script}.properties`);
    writeFileSync(file, settings.join("\n"));
    const server = new ServerProcess(join(packageRoot, `bin/${script}-server-start.sh`), [file]);
    onTestFinished(async () => void (await server.stop("SIGKILL")));
    return server;
  };
  const port = await freePort();
  const member = start("zookeeper", `dataDir=${place.path}/zookeeper`, `clientPort=${port}`);
  const broker = start(
    "kafka",
    `listeners=PLAINTEXT://127.0.0.1:${await freePort()}`,
    `log.dirs=${place.path}/logs`,
    `zookeeper.connect=127.0.0.1:${port}`,
    "password.encoder.secret=hunter2",
  );
  await eventually("the broker starts", () => broker.output.includes("Broker started"));

  for (const [server, diagnosis] of [
    [broker, /"server":"broker".*"partitions":0/],
    [member, /"server":"member","state":"ready".*"znodes":[1-9]/],
  ] as const) {
    for (const signal of ["SIGPIPE", "SIGXFSZ", "SIGUSR1", "SIGUSR2", "SIGQUIT"] as const) server.child.kill(signal);
    for (const expected of [diagnosis, /"heapMiB":[1-9]/, /"SIGUSR1"/, /"SIGUSR2"/])
      await eventually(`the log has ${expected}`, () => expected.test(server.output));
    expect(await server.stop("SIGTERM")).toBe(0);
    expect(server.output).not.toMatch(/hunter2|Debugger/);
  }
});

test("odradek up logs a diagnosis on SIGQUIT, and keeps its cluster", async () => {
  const up = new ServerProcess(join(packageRoot, "bin/odradek"), ["up", "--ephemeral", "--nodes", "1", "--json"]);
  onTestFinished(async () => void (await up.stop("SIGTERM")));
  await eventually("the cluster starts", () => up.output.includes("readyMs"));
  for (const signal of ["SIGUSR1", "SIGQUIT"] as const) up.child.kill(signal);
  await eventually("the diagnosis", () => up.output.includes("heapMiB") && up.output.includes("SIGUSR1"));
  expect(await up.stop("SIGTERM")).toBe(0);
});
