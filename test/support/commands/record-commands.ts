import { Readable } from "node:stream";
import { Command } from "commander";
import { expect } from "vitest";
import { PrintedToolIo } from "./tool-io.ts";
import { SimulatedBrokers } from "../simulated/simulated-brokers.ts";
import { ClusterAdmin } from "../../../src/kafka/client/admin/cluster-admin.ts";
import { fetchOffsets } from "../../../src/kafka/client/group-offsets.ts";
import { addConsume } from "../../../src/cli/odradek/data/consume.ts";
import { addProduce } from "../../../src/cli/odradek/data/produce.ts";

const SETTINGS = [
  "transaction.state.log.replication.factor=1",
  "transaction.state.log.min.isr=1",
  "transaction.state.log.num.partitions=1",
  "log.retention.ms=-1",
];

/** Runs `odradek consume` and `odradek produce` against simulated brokers. */
export async function recordCommands(count = 1, settings = []) {
  const brokers = await SimulatedBrokers.start(count, [...SETTINGS, ...settings]);
  const { world } = brokers;
  const { host } = brokers.clientNode;
  const client = brokers.client();

  /** `beforeWrite` gets the bytes to be printed, and the run. Its `received` counts all bytes from the brokers. */
  const start = (line, { input = "", beforeWrite, isInputComplete, interactive = false } = {}) => {
    const run = { code: 2, received: 0 };
    const connect = async (options) => {
      const connection = await host.net.connect(options);
      const begin = connection.start.bind(connection);
      connection.start = (handlers) => {
        const data = (bytes) => {
          run.received += bytes.length;
          return handlers.data(bytes);
        };
        begin({ ...handlers, data });
      };
      return connection;
    };
    const io = new PrintedToolIo({ ...host, net: { connect } });
    Object.assign(io, { isInputComplete, interactive });
    const { write } = io.output;
    io.output.write = async (bytes) => {
      await beforeWrite?.(bytes, run);
      return write(bytes);
    };
    io.input = (async function* () {
      for await (const chunk of Readable.from(input)) yield Buffer.from(chunk, "latin1");
    })();
    const program = new Command().exitOverride().configureOutput({ writeErr: () => undefined });
    for (const add of [addConsume, addProduce])
      add(program, "/nowhere", async (command) => void (run.code = await command(io)));
    return program
      .parseAsync(`${line} --bootstrap kafka1`.split(" "), { from: "user" })
      .catch((error) => io.err(error.message))
      .then(() => ({ ...run, stdout: io.stdout, stderr: io.stderr }));
  };
  const odradek = (line, streams) => world.settle(start(line, streams));
  const lines = async (line, streams) => {
    const result = await odradek(line, streams);
    expect([result.code, result.stderr]).toEqual([0, expect.stringMatching(/^(no records received.*\n)?$/)]);
    return result.stdout.split("\n").slice(0, -1);
  };
  return {
    brokers,
    world,
    host,
    start,
    odradek,
    lines,
    put: (topic, records) =>
      lines(`produce ${topic} --json`, { input: records.map((one) => JSON.stringify(one)).join("\n") }),
    create: async (name, partitions, configs = {}) => {
      // The controller may not know the last broker yet, and would leave it out.
      const assignment = Array.from({ length: partitions }, (_, partition) => [(partition % count) + 1]);
      const topic = { name, assignment, configs: new Map(Object.entries(configs)) };
      await world.settle(new ClusterAdmin(client).createTopic(topic));
      await world.run({ forMs: 500 });
    },
    committed: async (group) => {
      const offsets = await world.settle(fetchOffsets(client, group, null));
      return offsets.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => offset);
    },
  };
}
