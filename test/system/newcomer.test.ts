import { existsSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { readPage } from "../support/harness/docs-blocks.ts";
import { canFollowManual, followManual, outputOf, untilPrinted } from "./follow-manual.ts";
import type { ReaderMachine, Terminal } from "./reader-machine.ts";

describe.runIf(canFollowManual)("a newcomer", { timeout: 300_000 }, () => {
  const readersMachine = followManual(readPage);

  describe("comes back to the first cluster", () => {
    let machine: ReaderMachine;
    let cluster: Terminal;

    beforeAll(() => {
      machine = readersMachine();
    });

    async function npmStart(): Promise<void> {
      cluster = machine.shell("exec npm start");
      await untilPrinted(cluster, "ready in …");
    }

    test("no example has erased its records or offsets", async () => {
      await outputOf(machine.shell("odradek down"));
      await npmStart();
      const records = await outputOf(machine.shell("odradek consume greetings visits --from-beginning --max 3 | sort"));
      expect(records).toBe("ada\ngrace\nhello\n");
      expect(await outputOf(machine.shell("odradek groups describe counters"))).toMatch(
        /\ncounters +visits +0 +2 +2 +0 /,
      );
    });

    test("a second npm start reports the running cluster or the ports in use", async () => {
      expect(await outputOf(machine.shell("npm start"), 1)).toMatch(/odradek-data is already running \(process \d+\)/);
      const refusal = await outputOf(machine.shell("npm start -- --dir elsewhere"), 1);
      expect(refusal).toMatch(/^the cluster in \S+odradek-data is running on ports 9092, .*\n.*--free-ports$/m);
      expect(existsSync(join(machine.clone, "elsewhere"))).toBe(false);
    });

    test("Ctrl-C stops everything cleanly and exits with 0", async () => {
      expect(await cluster.stop("SIGINT")).toBe(0);
      expect(cluster.output).toMatch(/\nstopping\n(node \d stopped\n){3}stopped\n$/);
      await outputOf(machine.shell("odradek status"), 1);
    });

    test("odradek down also ends npm start with 0", async () => {
      await npmStart();
      await outputOf(machine.shell("odradek down"));
      expect(await cluster.ended).toBe(0);
    });
  });
});
