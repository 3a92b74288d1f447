import { closeSync, openSync } from "node:fs";
import process from "node:process";
import { expect, test } from "vitest";
import { errorTolerantDestination, realLogger } from "./log.ts";

test.runIf(process.platform === "linux")("logging to a full disk does not throw", async () => {
  const descriptor = openSync("/dev/full", "w");
  const log = realLogger({ level: "info", destination: errorTolerantDestination(descriptor) });
  for (let count = 0; count < 3; count++) expect(() => log.info("a line", { count })).not.toThrow();
  await new Promise((resolve) => setImmediate(resolve));
  closeSync(descriptor);
});
