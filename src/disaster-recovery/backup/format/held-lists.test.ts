import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { HeldListWriter, readHeldList } from "./held-lists.ts";

test("a list of many chunks has exactly its offsets, also with gaps beyond 32 bits", async () => {
  const world = new World({ seed: 1 });
  const { disk } = world.addNode("operator").host;
  const offsets = [...Array.from({ length: 100_000 }, (_, index) => 200 * index), 2 ** 50];
  const span = { offsets: offsets.length, first: 0, last: 2 ** 50 };
  const writer = new HeldListWriter();
  for (const offset of offsets) writer.add(offset);
  await world.settle(writer.write(disk, "/", span));
  const isListed = await world.settle(readHeldList(disk, "/", span));
  const asked = offsets.filter((_, index) => index % 100 === 0);
  expect(asked.flatMap((offset) => [offset - 1, offset, offset + 1]).filter((one) => isListed(one))).toEqual(asked);
});
