import { closeSync, openSync } from "node:fs";
import process from "node:process";
import { expect, test } from "vitest";
import { lastingDestination, realLogger } from "./log.ts";

test.runIf(process.platform === "linux")(
  "a full disk takes no line, and ends nobody who has something to say",
  async () => {
    const descriptor = openSync("/dev/full", "w");
    const log = realLogger({ level: "info", destination: lastingDestination(descriptor) });
    for (let count = 0; count < 3; count++) expect(() => log.info("a line", { count })).not.toThrow();
    await new Promise((resolve) => setImmediate(resolve));
    closeSync(descriptor);
  },
);
