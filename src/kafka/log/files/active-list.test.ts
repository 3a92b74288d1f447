import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { ActiveList } from "./active-list.ts";

const PATH = "/d/.active-logs";
const BOOT = { id: undefined, uptimeMs: 3_600_000, wallMs: 100_000_000 };
const NEXT_BOOT = { id: "next", uptimeMs: 0, wallMs: 0 };

async function written(boot, ...lists) {
  const world = new World({ seed: "1" });
  const node = world.addNode("a");
  const { disk } = node.host;
  await world.settle(disk.makeDirectory("/d"));
  const list = new ActiveList(disk, "/d", boot);
  for (const logs of lists) await world.settle(list.write(logs));
  const doubts = async (now) => {
    const doubtOf = await world.settle(new ActiveList(disk, "/d", now).readDoubts());
    return ["a-0", "b-0"].map(doubtOf);
  };
  return { node, doubts };
}

test.each([
  ["the same boot id, whatever the clock says", { ...BOOT, id: "x" }, { id: "x", uptimeMs: 0, wallMs: 9e12 }, false],
  ["another boot id", { ...BOOT, id: "x" }, { ...BOOT, id: "y" }, true],
  ["no boot id, a day later", BOOT, { uptimeMs: 90_000_000, wallMs: 186_400_000 }, false],
  ["no boot id, and a clock that was set forward by a minute", BOOT, { ...BOOT, wallMs: 100_060_000 }, false],
  ["no boot id, and a lower uptime", BOOT, { uptimeMs: 60_000, wallMs: 0 }, true],
  ["no boot id, and a longer uptime that began later", BOOT, { uptimeMs: 7_200_000, wallMs: 107_300_000 }, true],
])("with %s, a listed log is in doubt: $3", async (_, earlier, now, isInDoubt) => {
  const { doubts } = await written(earlier, [["a-0", 7]]);
  expect(await doubts(now)).toEqual([isInDoubt ? 7 : undefined, undefined]);
});

test("a torn write leaves the list before it, and two bad halves put every log in doubt", async () => {
  const { node, doubts } = await written(
    BOOT,
    [],
    [["a-0", 7]],
    [
      ["a-0", 9],
      ["b-0", 0],
    ],
  );
  expect(await doubts(NEXT_BOOT)).toEqual([9, 0]);
  const { content } = node.disk.files.file(PATH);
  content.zero(content.size / 2, content.size / 2 + 20);
  expect(await doubts(NEXT_BOOT)).toEqual([7, undefined]);
  content.zero(0, 20);
  expect(await doubts(BOOT)).toEqual([Infinity, Infinity]);
});

test("the file grows with the list, and a shorter list replaces a longer one", async () => {
  const many = Array.from({ length: 2000 }, (_, index) => [`b-${index}`, index]);
  expect(await (await written(BOOT, [], many)).doubts(NEXT_BOOT)).toEqual([undefined, 0]);
  expect(await (await written(BOOT, [], many, many, [["a-0", 1]])).doubts(NEXT_BOOT)).toEqual([1, undefined]);
});
