import { expect, test } from "vitest";
import { LogFolder } from "./log-folder.ts";
import { World } from "./sim/world.ts";

function stage() {
  const world = new World({ seed: 1 });
  const node = world.addNode("n");
  const lines = (): string[] => node.log.lines().map((line) => line.replace(/^.*?: /, ""));
  return { world, log: new LogFolder(node.host.timers).over(node.host.log), lines };
}

test("merges info lines about partitions, keeping their common fields and their place in the log", () => {
  const { log, lines } = stage();
  for (const partition of [0, 1, 2]) log.child("c").info("Loaded", { partition, epoch: partition, groups: 0 });
  for (const group of ["a", "b"]) log.info("Empty", { partition: 1, group });
  log.info("Next");
  expect(lines()).toEqual([
    "Loaded { count: 3, groups: 0, partitions: [ 0, 1, 2 ] }",
    "Empty { partition: 1, group: 'a' }",
    "Empty { partition: 1, group: 'b' }",
    "Next",
  ]);
});

test("merges warnings only where nothing is lost, and writes them without another line", async () => {
  const { world, log, lines } = stage();
  for (const [index, to] of [5n, 6n, 5n].entries()) log.warn("Cut", { log: `t-${index}`, to });
  await world.run({ forMs: 600 });
  expect(lines()).toEqual(["Cut { count: 2, to: 5n, partitions: [ 't-0', 't-2' ] }", "Cut { log: 't-1', to: 6n }"]);
});

test("holds errors for one turn, and no more than 1000 lines", async () => {
  const { world, log, lines } = stage();
  for (let partition = 0; partition < 1002; partition++) log.error("Failed", { partition });
  expect(lines()).toEqual([expect.stringContaining("count: 1000")]);
  await world.run({ forMs: 5 });
  expect(lines()[1]).toBe("Failed { count: 2, partitions: [ 1000, 1001 ] }");
});
