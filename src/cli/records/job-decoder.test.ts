// @tier release
import { expect, test } from "vitest";
import { append } from "../../../test/support/clusters/queue.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { avroRecord, inlineSchemaWork } from "../../../test/support/registry/schemas.ts";
import { Queue } from "../../../test/support/simulated/share-queue.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { RegistryClient } from "../../schemas/client.ts";
import { framed, RecordDecoder } from "../../schemas/record-decoder.ts";
import { JobDecoder } from "./job-decoder.ts";
import { consumeShared } from "./share-consume.ts";

const SCHEMA = avroRecord("Job", ["id"]);
const JOB = framed(1, Buffer.from([2]));
const UNKNOWN = framed(9, Buffer.from([2]));
// Loading the Avro library takes real time, for which the simulation would not wait.
await inlineSchemaWork().decode({ type: "AVRO", text: SCHEMA, dependencies: [] }, [Buffer.from([2])]);

async function setUp() {
  const brokers = await SimulatedBrokers.start(1);
  const queue = await new Queue(brokers, "q").create();
  const { world } = brokers;
  const { host } = brokers.clientNode;
  const server = { status: 200 };
  const registry = new RegistryClient({ url: "http://registry" }, async ({ url }) => {
    if (server.status === undefined) throw new Error("ECONNREFUSED");
    const status = url.includes("/ids/1?") ? server.status : 404;
    return { status, body: JSON.stringify(status === 200 ? { schema: SCHEMA } : { message: `status ${status}` }) };
  });
  const add = (values, key = null) =>
    world.settle(
      append(
        brokers.client(),
        { topic: "q", partition: 0 },
        values.map((value) => ({ key, value, timestamp: -1 })),
      ),
    );

  /** Prints each job as `offset#delivery`. */
  async function start({ waitMs = 2000, recordsMax = Infinity, parts = ["value"], io = new PrintedToolIo(host) } = {}) {
    const decoder = new RecordDecoder(registry, inlineSchemaWork(), host.clock);
    const request = {
      bootstrap: [{ host: "kafka1", port: 9092 }],
      clientId: "test",
      requestTimeoutMs: 5000,
      consumer: { groupId: "q", topics: ["q"] },
      acknowledgeAs: "accept",
      recordsMax,
      idleMs: waitMs,
      jobDecoder: new JobDecoder({ registry, decoder, parts, waitMs }, io),
      format: ({ offset, deliveryCount }) => [Buffer.from(`${offset}#${deliveryCount} `)],
    };
    const { ended } = await consumeShared(request, io);
    return io.stdout + ended;
  }
  return { world, host, queue, server, add, start, run: (options) => world.settle(start(options)) };
}

test.each([undefined, 401, 503])("workers that start during an outage (%s) use up no delivery", async (status) => {
  const { server, add, run } = await setUp();
  server.status = status;
  await add([Buffer.from("plain")]);
  expect(await run()).toBe("0#1 idle");
  await add([JOB, JOB]);
  for (let restart = 0; restart < 6; restart++) expect(await run()).toBe("failure");
  server.status = 200;
  expect(await run()).toBe("1#1 2#1 idle");
});

test.each([
  ["the registry is back", "0#1 max", "idle"],
  ["it is interrupted", "interrupt", "0#2 idle"],
])("a running worker holds its job until %s", async (_, result, left) => {
  const { world, host, queue, server, add, start, run } = await setUp();
  const io = new PrintedToolIo(host);
  const running = start({ waitMs: 600_000, recordsMax: 1, io });
  await queue.pass(1000);
  server.status = undefined;
  await add([JOB]);
  await queue.pass(45_000);
  if (result === "interrupt") io.controller.abort("SIGINT");
  else server.status = 200;
  expect(await world.settle(running)).toBe(result);
  server.status = 200;
  expect(await run()).toBe(left);
});

test.each([UNKNOWN, framed(1, Buffer.from([0xff]))].map((bad) => [bad]))(
  "an undecodable job (%#) is not accepted",
  async (bad) => {
    const { add, run } = await setUp();
    // The keys are not printed.
    await add([JOB, bad, JOB], UNKNOWN);
    expect([await run(), await run()]).toEqual(["0#1 failure", "failure"]);
    expect(await run({ parts: [] })).toBe("1#3 2#2 idle");
  },
);

test("a Long is not taken for a record whose schema is missing", async () => {
  const { add, run } = await setUp();
  await add([JOB], Buffer.from("000000000000002a", "hex"));
  expect(await run({ parts: ["key", "value"] })).toBe("0#1 idle");
});
