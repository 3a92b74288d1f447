// @tier release
import { beforeAll, expect, test } from "vitest";
import { recordCommands } from "../../../test/support/commands/record-commands.ts";
import { PrintedToolIo } from "../../../test/support/commands/tool-io.ts";
import { document, documentDecoder } from "../../../test/support/schemas/large-documents.ts";
import { consume } from "./consume.ts";

const COUNT = 40;
/** The records that fill one slice. */
const SLICE = 5;
const upTo = (count) => Array.from({ length: count }, (_, index) => index);
let commands;

beforeAll(async () => {
  commands = await recordCommands();
  await commands.create("docs", 1);
  await commands.put(
    "docs",
    upTo(COUNT).map((id) => ({ value: { base64: document(id).toString("base64") } })),
  );
});

/** Prints each record's id. `afterWrite` gets the number of writes, and returns false to close the output. */
async function run({ groupId, last, matches, recordsMax = Infinity, afterWrite = () => true, onDecode }) {
  const io = new PrintedToolIo(commands.host);
  const { decoder, work } = await documentDecoder({ onDecode: () => onDecode?.(io) });
  const idOf = ({ value }) => Number(/\d+/.exec(decoder.get(value).json)[0]);
  const { write } = io.output;
  let writes = 0;
  io.output.write = async (bytes) => afterWrite(writes++) && write(bytes);
  const topics = ["docs"];
  const group = { groupId, sessionTimeoutMs: 10_000, heartbeatMs: 3000, pollIntervalMsMax: 60_000, autoCommitMs: 5000 };
  const request = {
    bootstrap: [{ host: "kafka1", port: 9092 }],
    clientId: "test",
    requestTimeoutMs: 30_000,
    consumer: {
      source: groupId === undefined ? { kind: "topics", topics } : { kind: "group", topics, ...group },
      reset: "earliest",
      readCommitted: false,
      fetchBytesMin: 1,
      fetchBytesMax: 1 << 20,
      fetchWaitMs: 10,
      partitionBytesMax: 1 << 20,
      metadataMaxAgeMs: 60_000,
    },
    selection: { topics, last, stopsAtEnd: true },
    recordsMax,
    decoder,
    matches: matches && ((record) => matches(idOf(record))),
    format: (record) => [Buffer.from(`${idOf(record)} `)],
  };
  const { ended } = await commands.world.settle(consume(request, io));
  await commands.world.run({ forMs: 1000 });
  return { ended, ids: io.stdout.split(" ").slice(0, -1).map(Number), decoded: work.decoded };
}

test("prints every record, and decodes each once", async () => {
  expect(await run({})).toEqual({ ended: "end", ids: upTo(COUNT), decoded: COUNT });
});

test("--max decodes no more than the slice of its last match", async () => {
  expect(await run({ recordsMax: 2 })).toEqual({ ended: "max", ids: [0, 1], decoded: 2 });
  const filtered = await run({ recordsMax: 2, matches: (id) => id % 6 === 0 });
  expect(filtered).toEqual({ ended: "max", ids: [0, 6], decoded: 2 * SLICE });
});

test("a closed output ends the decoding, and the group commits only what was written", async () => {
  const closed = await run({ groupId: "closed", afterWrite: (writes) => writes < 1 });
  expect(closed).toEqual({ ended: "closed", ids: upTo(SLICE), decoded: 2 * SLICE });
  expect(await commands.committed("closed")).toEqual([SLICE]);
});

test("an interrupt ends the decoding, and the group commits only what was written", async () => {
  const onDecode = (io) => io.stdout !== "" && io.controller.abort();
  expect(await run({ groupId: "stopped", onDecode })).toEqual({
    ended: "interrupt",
    ids: upTo(SLICE),
    decoded: 2 * SLICE,
  });
  expect(await commands.committed("stopped")).toEqual([SLICE]);
});

test("--last searches only as far as it must, and stops at an interrupt", async () => {
  const found = await run({ last: 2, matches: (id) => id % 4 === 0 });
  expect(found).toMatchObject({ ended: "end", ids: [32, 36] });
  expect(found.decoded).toBeLessThan(COUNT / 2);
  const stopped = await run({ last: COUNT, matches: () => false, onDecode: (io) => io.controller.abort() });
  expect(stopped).toEqual({ ended: "interrupt", ids: [], decoded: SLICE });
});
