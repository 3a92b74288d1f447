import { expect, test } from "vitest";
import { avroContainer } from "../../test/support/schemas/avro-container.ts";
import {
  countingWorker,
  document,
  DOCUMENT_SCHEMA,
  documentDecoder,
} from "../../test/support/schemas/large-documents.ts";
import { RegistryClient } from "./client.ts";
import { framed, RecordDecoder } from "./record-decoder.ts";
import { decodedSlices, decodingOnly } from "./slices.ts";

const upTo = (count) => Array.from({ length: count }, (_, index) => index);
const idIn = (decoded) => Number(/^\{"id":(\d+)/.exec(decoded?.json)?.[1]);

/** Returns the values' ids, and the most JSON that the decoder held at once. */
async function readAll(decoder, records, sliced = decoder) {
  const ids = [];
  let heldMax = 0;
  const held = () =>
    records
      .flatMap(({ key, value }) => [key, value])
      .reduce((sum, part) => sum + (decoder.get(part)?.json.length ?? 0), 0);
  for await (const slice of decodedSlices(sliced, records)) {
    for (const { key, value } of slice)
      ids.push(key === null || decoder.get(key) ? idIn(decoder.get(value)) : "no key");
    heldMax = Math.max(heldMax, held());
  }
  expect(held()).toBe(0);
  return { ids, heldMax };
}

function registryDecoder(send) {
  const { work, worker } = countingWorker();
  const client = new RegistryClient({ url: "http://registry" }, send);
  return { work, decoder: new RecordDecoder(client, worker, { monotonicMs: () => 0 }) };
}

test("compressed records are all decoded, and only one large one is held at a time", async () => {
  const { decoder } = await documentDecoder({ framing: "container" });
  const value = (id) => avroContainer(JSON.parse(DOCUMENT_SCHEMA), [[1, document(id, 45)]], "deflate");
  const { ids, heldMax } = await readAll(
    decoder,
    upTo(4).map((id) => ({ key: null, value: value(id) })),
  );
  expect(ids).toEqual(upTo(4));
  expect(heldMax).toBeLessThan(5e6);
});

test("a single schema's records are decoded once, a few MiB at a time", async () => {
  const { decoder, work } = await documentDecoder();
  const { ids, heldMax } = await readAll(
    decoder,
    upTo(30).map((id) => ({ key: null, value: document(id) })),
  );
  expect([ids, work.decoded]).toEqual([upTo(30), 30]);
  expect(heldMax).toBeLessThan(5.3e6);
});

test("a record whose key alone fills a slice is decoded whole", async () => {
  const { decoder } = await documentDecoder({ parts: ["key", "value"] });
  const records = upTo(4).map((id) => ({ key: document(id, 50), value: document(id, 1) }));
  expect((await readAll(decoder, records)).ids).toEqual(upTo(4));
});

test("interleaved schemas share one slice, and waste little work", async () => {
  const { decoder, work } = registryDecoder(async () => ({
    status: 200,
    body: JSON.stringify({ schema: DOCUMENT_SCHEMA }),
  }));
  const records = upTo(60).map((id) => ({ key: null, value: framed(1 + (id % 5), document(id, 5)) }));
  const { ids, heldMax } = await readAll(decoder, records);
  expect(ids).toEqual(upTo(60));
  expect(heldMax).toBeLessThan(5e6);
  expect(work.decoded).toBeLessThan(120);
});

test("the limit on unknown ids covers all slices of a fetch", async () => {
  let lookups = 0;
  const { decoder } = registryDecoder(async () => ({ status: 404, body: JSON.stringify({ message: `${++lookups}` }) }));
  const records = upTo(1200).map((id) => ({ key: null, value: framed(1 + id, Buffer.of(0)) }));
  const lengths = [];
  for await (const slice of decodedSlices(decoder, records)) lengths.push(slice.length);
  expect([lengths, lookups]).toEqual([[500, 500, 200], 50]);
});

test("records that are not needed stay in their slices, undecoded", async () => {
  const { decoder, work } = await documentDecoder();
  const records = upTo(20).map((id) => ({ id, key: null, value: document(id) }));
  const { ids } = await readAll(
    decoder,
    records,
    decodingOnly(decoder, ({ id }) => id % 2 === 0),
  );
  expect([ids, work.decoded]).toEqual([upTo(20).map((id) => (id % 2 === 0 ? id : NaN)), 10]);
});

test("a reader that must stop still gets its first record", async () => {
  const { decoder, work } = await documentDecoder();
  const records = upTo(20).map((id) => ({ key: null, value: document(id) }));
  const ids = [];
  for await (const slice of decodedSlices(decoder, records, () => true))
    for (const { value } of slice) ids.push(idIn(decoder.get(value)));
  expect([ids, work.decoded]).toEqual([[0], 1]);
});
