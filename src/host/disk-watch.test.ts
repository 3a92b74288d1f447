import { expect, test } from "vitest";
import { DiskWatch } from "./disk-watch.ts";
import { World } from "./sim/world.ts";

const LIMITS = { slowMs: 2000, stalledMs: 5000, holdMs: 12_000 };

async function setUp() {
  const world = new World({ seed: "1" });
  const node = world.addNode("a");
  const watch = new DiskWatch(node.host.clock, LIMITS);
  const file = await world.settle(watch.over(node.host.disk).open("/f", "write"));
  const after = async (ms: number) => {
    for (let left = ms; left > 0; left -= 500) {
      await world.run({ forMs: 500 });
      watch.advance(500);
    }
    return watch.advance(0);
  };
  return { disk: node.disk, file, after };
}

test("a hung read makes the disk slow, then stalled, and so it stays for a while", async () => {
  const { disk, file, after } = await setUp();
  disk.hang();
  void file.read(Buffer.alloc(1), 0);
  expect([await after(1500), await after(3000), await after(500)]).toEqual(["ok", "slow", "stalled"]);
  disk.thaw();
  expect([await after(12_000), await after(6000), await after(500)]).toEqual(["stalled", "slow", "ok"]);
});

test.each([
  [1000, 0, "ok"],
  [3000, 0, "stalled"],
  [3000, 2000, "slow"],
])("writes of %i ms, %i ms apart: %s", async (ms, apartMs, pace) => {
  const { disk, file, after } = await setUp();
  disk.hang({ ms });
  for (let count = 0; count < 8; count++) {
    void file.write([Buffer.alloc(1)], 0);
    await after(ms + apartMs);
  }
  expect(await after(0)).toBe(pace);
});

test.each([
  [100, "stalled"],
  [2_000_000, "ok"],
])("a long sync of %i bytes: %s", async (bytes, pace) => {
  const { disk, file, after } = await setUp();
  file.writeSync([Buffer.alloc(bytes)], 0);
  disk.hang();
  void file.sync();
  expect(await after(10_000)).toBe(pace);
});

test("synchronous operations add up, except during the start-up", () => {
  let nowMs = 0;
  const watch = new DiskWatch({ monotonicMs: () => nowMs, wallMs: () => nowMs }, LIMITS);
  const paces = [1, 2, 3].map(() => {
    for (let count = 0; count < 3; count++) watch.timedSync(() => (nowMs += 1000));
    return watch.advance(500);
  });
  expect(paces).toEqual(["ok", "slow", "stalled"]);
});
