// @tier release
import { beforeAll, expect, test } from "vitest";
import { recordCommands } from "../../../test/support/commands/record-commands.ts";
import { document, documentDecoder } from "../../../test/support/schemas/large-documents.ts";
import { adminOf } from "../../admin/admin.ts";
import { sleep } from "../../host/wait.ts";
import { allRecordsInOrder, browseRows, tailRows } from "./records.ts";

const COUNT = 36;
const upTo = (count) => Array.from({ length: count }, (_, index) => index);
const idOf = ({ value }) => Number(/\d+/.exec(value.format.json.data)[0]);
let commands, admin;

function fill(topic) {
  const record = (id) => ({
    partition: id % 3,
    timestamp: 1000 + id,
    value: { base64: document(id).toString("base64") },
  });
  return commands.put(topic, upTo(COUNT).map(record));
}

/** Each slice takes 2 s. */
const slowDecoder = () => documentDecoder({ onDecode: () => sleep(commands.host.timers, 2000) });

beforeAll(async () => {
  commands = await recordCommands();
  admin = adminOf(commands.brokers.client());
  await commands.create("docs", 3);
  await fill("docs");
});

test.each([
  ["oldest", ""],
  ["newest", ""],
  ["oldest", '"id"'],
  ["newest", '"id"'],
])("slow decoding ends a page early, and the next ones lose and repeat nothing (%s, %j)", async (kind, text) => {
  const { decoder } = await slowDecoder();
  const query = {
    topic: "docs",
    start: { kind },
    limit: 100,
    readCommitted: false,
    filter: { text, field: "any" },
    decoder,
  };
  const rows = [];
  for (let rest; rest?.length !== 0;) {
    const page = await commands.world.settle(browseRows(admin, { ...query, rest }, []));
    expect(page.records.length).toBeLessThanOrEqual(10);
    rows.push(...page.records);
    expect([page.scanned, page.remaining]).toEqual([page.records.length, COUNT - rows.length]);
    rest = page.rest;
  }
  const ordered = kind === "oldest" ? upTo(COUNT) : upTo(COUNT).toReversed();
  expect(rows.map(idOf)).toEqual(ordered);
});

test("a tail counts the records that it has no time to decode", async () => {
  await commands.create("live", 3);
  const { decoder } = await slowDecoder();
  const tail = tailRows(admin, { topic: "live", readCommitted: false, decoder }, []);
  await commands.world.settle(tail.next());
  await fill("live");
  const { value: step } = await commands.world.settle(tail.next());
  expect([step.arrived, step.records.map(idOf), step.skipped]).toEqual([
    COUNT,
    upTo(COUNT).slice(-10).toReversed(),
    COUNT - 10,
  ]);
});

test("a download's search ends when the browser has gone", async () => {
  const gone = new AbortController();
  const { decoder, work } = await documentDecoder({ onDecode: () => gone.abort() });
  const filter = { text: "absent", field: "any" };
  const query = { topic: "docs", start: { kind: "newest" }, limit: 100, readCommitted: false, filter, decoder };
  const pages = allRecordsInOrder(admin, { ...query, signal: gone.signal });
  await expect(commands.world.settle(pages.next())).rejects.toMatchObject({ code: "ERR_CLOSED" });
  expect(work.decoded).toBe(5);
});
