import { Command } from "commander";
import { expect } from "vitest";
import { PrintedIo } from "./admin-io.ts";
import { PrintedToolIo } from "./tool-io.ts";
import { reportFailure } from "../../../src/cli/io/advice.ts";
import { kafkaConfigs } from "../../../src/cli/kafka/configs.ts";
import { consoleShareConsumer } from "../../../src/cli/kafka/console-share-consumer.ts";
import { kafkaConsumerGroups } from "../../../src/cli/kafka/consumer-groups.ts";
import { kafkaShareGroups } from "../../../src/cli/kafka/share-groups.ts";
import { addConsume } from "../../../src/cli/odradek/data/consume.ts";
import { addGroups } from "../../../src/cli/odradek/data/groups.ts";
import { addProduce } from "../../../src/cli/odradek/data/produce.ts";
import { addTopics } from "../../../src/cli/odradek/data/topics.ts";
import type { SimulatedBrokers } from "../simulated/simulated-brokers.ts";

const SCRIPTS = {
  configs: kafkaConfigs,
  "console-share-consumer": consoleShareConsumer,
  "consumer-groups": kafkaConsumerGroups,
  "share-groups": kafkaShareGroups,
};

interface Streams {
  readonly input?: string;
  /** Gets the number of the write. Returns false to close the output. */
  readonly beforeWrite?: (number: number, io: PrintedToolIo) => unknown;
}

/** Runs command lines in this process. The first word is a command of `odradek`, or a script's short name. */
export function queueCommands({ world, clientNode: { host } }: SimulatedBrokers) {
  async function start(line: string, { input = "", beforeWrite }: Streams = {}) {
    const printed = new PrintedIo(host);
    const io = Object.assign(new PrintedToolIo(host), printed);
    const { write } = io.output;
    let writes = 0;
    io.output.write = async (bytes) => (await beforeWrite?.(++writes, io)) !== false && write(bytes);
    io.input = (async function* () {
      yield Buffer.from(input);
    })();
    const [name = "", ...words] = `${line} --bootstrap-server kafka1:9092`.split(" ");
    let code: number | undefined;
    const program = new Command().exitOverride();
    for (const add of [addConsume, addGroups, addProduce, addTopics])
      add(program, "/nowhere", async (command) => void (code = await command(io)));
    if (name in SCRIPTS) code = await SCRIPTS[name as keyof typeof SCRIPTS](words, io);
    else
      await program
        .parseAsync([name, ...words], { from: "user" })
        .catch((error: Error) => (code = reportFailure(io, error)));
    return { code, stdout: printed.stdout + io.stdout, stderr: printed.stderr };
  }
  const run = (line: string, streams?: Streams) => world.settle(start(line, streams));
  async function output(line: string, streams?: Streams) {
    const { code, stdout, stderr } = await run(line, streams);
    expect({ code, stderr }).toEqual({ code: 0, stderr });
    return stdout;
  }
  return { start, run, output };
}
