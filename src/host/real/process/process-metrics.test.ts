// @isolated
import fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { run, temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { CallbackTimes } from "./callbacks.ts";
import { loopFamilies } from "./process-metrics.ts";

const families = loopFamilies("broker", new CallbackTimes(), { bytes: 1, heapBytes: 1 });
const scrape = (suffix: string) => {
  const lines = families.map((family) => ({ name: family.name, first: [...family.lines()][0] }));
  return Number(lines.find(({ name }) => name.endsWith(suffix))?.first?.split(" ")[1]);
};

test("the idle time grows while the event loop waits, and its share is 0 while the loop works", async () => {
  await sleep(1);
  const before = scrape("_requesthandleravgidlepercent_count");
  expect(scrape("_networkprocessoravgidlepercent")).toBe(0);
  await expect.poll(() => scrape("_networkprocessoravgidlepercent"), { timeout: 10_000 }).toBeGreaterThan(0.1);
  expect(scrape("_requesthandleravgidlepercent_count")).toBeGreaterThan(before + 1e6);
});

test.runIf(fs.existsSync("/proc/self/io"))(
  "counts the bytes that are written to a disk and read from it",
  async ({ skip }) => {
    const place = temporaryDirectory();
    onTestFinished(() => place.remove());
    const { stdout: fileSystem } = await run("stat", ["-f", "-c", "%T", place.path]);
    skip(!/^(ext|xfs)/.test(fileSystem), "the temporary directory is not on a plain disk");
    const [path, bytes] = [join(place.path, "file"), 2 ** 20];

    const written = scrape("_disk_write_bytes");
    fs.writeFileSync(path, Buffer.alloc(bytes, 1), { flush: true });
    expect(scrape("_disk_write_bytes")).toBeGreaterThanOrEqual(written + bytes);

    await run("dd", [`if=${path}`, "iflag=nocache", "count=0"]);
    const read = scrape("_disk_read_bytes");
    fs.readFileSync(path);
    expect(scrape("_disk_read_bytes")).toBeGreaterThan(read + bytes / 2);
  },
);
