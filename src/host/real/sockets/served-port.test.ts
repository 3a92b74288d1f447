// @isolated
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { ServedPort } from "./served-port.ts";

test("connections that a process has not received are closed when it dies", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const entry = join(directory.path, "blocked.cjs");
  writeFileSync(entry, "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);");
  const options = { name: "server", address: "127.0.0.1", ports: [0], onSpawn: () => undefined, warn: () => undefined };
  const served = await ServedPort.open({ ...options, entry: pathToFileURL(entry) });
  onTestFinished(() => served.close());
  const child = served.start();
  const send = vi.spyOn(child, "send");
  const sockets = [1, 2, 3].map(() =>
    connect(served.port, "127.0.0.1")
      .on("error", () => undefined)
      .resume(),
  );
  await expect.poll(() => send.mock.calls.length, { timeout: 30_000 }).toBe(3);

  child.kill("SIGKILL");
  await once(child, "exit");
  await expect.poll(() => sockets.map(({ closed }) => closed), { timeout: 10_000 }).toEqual([true, true, true]);
});
