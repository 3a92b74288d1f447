import { Command } from "commander";
import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { addConsume } from "./data/consume.ts";
import { addGroups } from "./data/groups.ts";
import { addProduce } from "./data/produce.ts";
import { addTopics } from "./data/topics.ts";

/** Starts a simulated broker and returns a function that runs an `odradek` command line against it. */
async function setUp() {
  const brokers = await SimulatedBrokers.start(1);
  const { host } = brokers.clientNode;
  return async (line: string, input = "") => {
    const printed = new PrintedIo(host);
    const streams: ToolIo = {
      host,
      input: (async function* () {
        yield Buffer.from(input);
      })(),
      output: {
        write: (bytes) => {
          printed.stdout += bytes.toString();
          return Promise.resolve(true);
        },
      },
      err: printed.err,
      interrupt: new AbortController().signal,
      interactive: false,
    };
    let code: number | undefined;
    const program = new Command("odradek").exitOverride();
    for (const add of [addTopics, addGroups])
      add(program, "/nowhere", async (command) => void (code = await command(printed)));
    for (const add of [addProduce, addConsume])
      add(program, "/nowhere", async (command) => void (code = await command(streams)));
    await brokers.world.settle(program.parseAsync(line.split(" "), { from: "user" }));
    return [code, printed.stdout];
  };
}

test.each([
  "--bootstrap kafka1:9092",
  "--bootstrap-server kafka1:9092",
  "--bootstrap-server=kafka1",
  "--bootstrap kafka1 --bootstrap-server kafka1",
])("topics, groups, produce and consume accept %s", async (brokers) => {
  const odradek = await setUp();
  expect(await odradek(`topics create t --partitions 1 ${brokers}`)).toEqual([0, "created topic t\n"]);
  expect(await odradek(`groups list ${brokers}`)).toEqual([0, ""]);
  expect(await odradek(`produce t ${brokers}`, "hello\n")).toEqual([0, ""]);
  expect(await odradek(`consume t --from-beginning --max 1 ${brokers}`)).toEqual([0, "hello\n"]);
});

test("rejects --bootstrap and --bootstrap-server with different values", async () => {
  const odradek = await setUp();
  for (const command of ["topics list", "groups list", "produce t", "consume t"]) {
    await expect(odradek(`${command} --bootstrap kafka1 --bootstrap-server kafka2`)).rejects.toMatchObject({
      code: "ERR_USAGE",
      message: "--bootstrap kafka1 conflicts with --bootstrap-server kafka2: they are the same option, so use only one",
    });
  }
});

test("names the option that holds an invalid address", async () => {
  const odradek = await setUp();
  await expect(odradek("topics list --bootstrap kafka1:x")).rejects.toThrow(/^--bootstrap kafka1:x: /);
  await expect(odradek("topics list --bootstrap-server kafka1:x")).rejects.toThrow(/^--bootstrap-server kafka1:x: /);
});
