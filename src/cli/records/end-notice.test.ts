// @tier release
import { beforeAll, expect, test } from "vitest";
import { recordCommands } from "../../../test/support/commands/record-commands.ts";

const WAITING = "waiting for new records at the end of orders. To see earlier ones,";
let commands;

beforeAll(async () => {
  commands = await recordCommands();
  for (const topic of ["orders", "empty"]) await commands.create(topic, 2);
  await commands.put("orders", [{ value: "a", partition: 0, timestamp: 1000 }]);
});

async function notices(options, interactive = true) {
  const { code, stderr } = await commands.odradek(`consume ${options} --timeout 15s`, { interactive });
  expect(code).toBe(0);
  return stderr.split("\n").filter((line) => line !== "" && !line.startsWith("no records received"));
}

test.each([
  ["orders", "add"],
  ["orders empty", "add"],
  ["orders --since 1m", "replace --since with"],
  ["orders -p 0 -o 1", "replace --offset with"],
])("consume %s says once on a terminal that it waits", async (options, advice) => {
  expect(await notices(options)).toEqual([`${WAITING} ${advice} --from-beginning or --last 10`]);
});

test.each([
  "empty",
  "orders -p 1",
  "orders --from-beginning",
  "orders --from-beginning --filter value=b",
  "orders --last 1 --follow",
  "orders --since 1m -e",
])("consume %s has nothing to explain", async (options) => expect(await notices(options)).toEqual([]));

test("a queue's worker is told how to move its group", async () => {
  expect(await notices("orders --share-group q")).toEqual([
    `${WAITING} replace --share-group with --from-beginning or --last 10`,
    expect.stringContaining("odradek groups reset q --share --topic orders --to-earliest --execute"),
  ]);
  expect(await notices("orders --share-group all --from-beginning")).toEqual([]);
});

test("a pipe gets no notice", async () => {
  expect(await notices("orders", false)).toEqual([]);
});

test("a new group keeps the end as its position, so it is told to reset its offsets, as an old one is", async () => {
  const expected = [
    `${WAITING} replace --group with --from-beginning or --last 10`,
    "To make the group read them, stop its members and run: odradek groups reset g --topic orders --to-earliest --execute",
  ];
  expect(await notices("orders -g g")).toEqual(expected);
  expect(await notices("orders -g g --from-beginning")).toEqual(expected);
  expect(await notices("orders -g fresh --from-beginning")).toEqual([]);
});
