import { Readable } from "node:stream";
import { z } from "zod";
import { adminOf, type Admin } from "../../../admin/admin.ts";
import { parseFilters } from "../../../admin/record-filter.ts";
import { must } from "../../../lib/assert.ts";
import { batchesOf } from "../../../lib/collections/lists.ts";
import { UsageError } from "../../../lib/error.ts";
import { AVRO_FRAMINGS, isPlainFormat } from "../../../schemas/format-names.ts";
import { decodedSlices } from "../../../schemas/slices.ts";
import { SCHEMA_LIMITS } from "../../../schemas/types.ts";
import type { ConsoleContext } from "../../server/context.ts";
import { ownRule } from "../../server/input-problems.ts";
import { download, route, stream } from "../../server/route.ts";
import { encodeParts, rawBytes, topicSchemas } from "../../views/record-encoding.ts";
import { csvFile, JSON_LINES_FILE, type RecordFile } from "../../views/record-files.ts";
import { DETAIL, recordView } from "../../views/record-formats.ts";
import { parseColumns } from "../../views/record-rows.ts";
import {
  allRecords,
  allRecordsInOrder,
  browseRows,
  PRODUCE_BYTES_MAX,
  produceRecord,
  readRecord,
  tailRows,
  type DownloadSummary,
  type RecordQuery,
  type RecordSelection,
} from "../../views/records.ts";
import { decoderOf, keepSchemaFiles } from "../../views/chosen-formats.ts";
import { offset, partitionNumber, PARTITIONS_MAX, topicName } from "./schemas.ts";

/** Strings of more records would be too large or live too long for a cheap garbage collection. */
const CHUNK_RECORDS = 100;

const dataFormat = z
  .string()
  .refine((name) => isPlainFormat(name) || /^file:[\da-f]{64}$/.test(name), ownRule("dataFormat"));
const formats = { keyFormat: dataFormat.optional(), valueFormat: dataFormat.optional() };
const selection = z.object({
  topic: topicName,
  partition: partitionNumber.optional(),
  filter: z.string().max(1000).default(""),
  field: z.enum(["any", "key", "value", "header"]).default("any"),
  where: z.array(z.string()).readonly().default([]),
  readCommitted: z.boolean().default(true),
  ...formats,
});
const query = selection.extend({
  from: z.enum(["newest", "oldest", "offset", "time"]).default("newest"),
  at: offset.default(0),
});
const columnFields = z.array(z.string()).readonly().optional();
const fileChoice = z.object({
  format: z.enum(["jsonl", "csv"]).default("jsonl"),
  columns: columnFields,
  timeZone: z.string().max(100).default("UTC"),
});
const place = z.object({ topic: topicName, partition: partitionNumber, offset });
const passed = z.object({ floor: z.number(), count: z.int().min(0), lowest: z.number() });
const range = z.object({ partition: partitionNumber, from: offset, to: offset, passed: passed.optional() });
const data = z
  .union([z.string().max(PRODUCE_BYTES_MAX), z.object({ base64: z.base64().max(2 * PRODUCE_BYTES_MAX) })])
  .nullable();
const dataOrJson = data.or(z.strictObject({ text: z.string().max(3 * PRODUCE_BYTES_MAX), format: dataFormat })).or(
  z.strictObject({
    json: z.string().max(PRODUCE_BYTES_MAX),
    version: z.int32().min(1).optional(),
    schemaId: z.int32().min(0).optional(),
    message: z.string().max(1000).optional(),
  }),
);

function selectionOf(
  { topic, partition, filter: text, field, where, readCommitted, ...names }: z.output<typeof selection>,
  context: ConsoleContext,
  signal: AbortSignal,
): RecordSelection {
  return {
    topic,
    partition,
    filter: { text, field },
    where: parseFilters(where),
    readCommitted,
    signal,
    decoder: decoderOf(names, context),
  };
}

function queryOf(
  input: z.output<typeof query> & { readonly limit: number },
  context: ConsoleContext,
  signal: AbortSignal,
): RecordQuery {
  const { from: kind, at, limit } = input;
  const start = kind === "offset" ? { kind, offset: at } : kind === "time" ? { kind, time: at } : { kind };
  return { ...selectionOf(input, context, signal), start, limit };
}

function fileOf(
  { format, columns, timeZone }: z.output<typeof fileChoice>,
  { decoder, readCommitted }: RecordQuery,
): RecordFile {
  if (format === "csv") return csvFile(columns ?? [], { decoder, timeZone, marksTransactions: !readCommitted });
  if (columns !== undefined) throw new UsageError("columns requires format=csv");
  return JSON_LINES_FILE;
}

/** A long read has a client of its own, which fails rather than go on in a new topic of the same name. */
async function* inOneTopic<Item, Result>(
  context: ConsoleContext,
  signal: AbortSignal,
  read: (admin: Admin) => AsyncGenerator<Item, Result>,
): AsyncGenerator<Item, Result> {
  await using client = context.newClient(undefined, undefined, { keepsBroker: true });
  client.pinTopics();
  // A response that is never read does not end the generator.
  signal.addEventListener("abort", () => void client.close());
  return yield* read(adminOf(client, 0));
}

export const recordRoutes = {
  "POST /topics/:topic/records/search": route({
    changes: false,
    summary: "A page of records, cut to 512 bytes each. Scans for about 0.7 s or 64 MiB; send `rest` back to continue.",
    input: query.extend({
      limit: z.int().min(1).max(1000).default(100),
      rest: z.array(range).max(PARTITIONS_MAX).readonly().optional(),
      columns: columnFields,
    }),
    handle: (input, context, signal) => {
      const wanted = { ...queryOf(input, context, signal), rest: input.rest };
      return browseRows(context.admin, wanted, input.columns && parseColumns(input.columns));
    },
  }),
  "GET /topics/:topic/records/tail": stream({
    summary: "New records, newest first: up to 250 four times a second. `skipped` counts the offsets left out.",
    input: selection.extend({ columns: columnFields }),
    async *handle(input, context, signal) {
      const [wanted, columns] = [selectionOf(input, context, signal), input.columns && parseColumns(input.columns)];
      yield* inOneTopic(context, signal, (admin) => tailRows(admin, wanted, columns));
    },
  }),
  "GET /topics/:topic/record": route({
    changes: false,
    summary: "One record, with its key and value cut to 256 KiB.",
    input: place.extend(formats),
    handle: async (input, context) => {
      const [record, decoder] = [await readRecord(context.admin, input), decoderOf(input, context)];
      await decoder?.decode([record]);
      return recordView(record, DETAIL, decoder);
    },
  }),
  "GET /topics/:topic/record/bytes": download({
    summary: "The bytes of one record's key or value.",
    input: place.extend({ part: z.enum(["key", "value"]).default("value") }),
    handle: async (input, { admin }) => ({
      filename: `${input.topic}-${input.partition}-${input.offset}.${input.part}.bin`,
      body: Readable.from([(await readRecord(admin, input))[input.part] ?? Buffer.alloc(0)]),
    }),
  }),
  "GET /topics/:topic/records/download": download({
    summary: "All matching records, or up to `limit`, as CSV or JSON lines. JSON lines are always oldest first.",
    input: query.extend({
      ...fileChoice.shape,
      limit: z.int().min(1).optional(),
      allowPartial: z.boolean().default(false),
    }),
    handle: async (input, context, signal) => {
      const { limit = Infinity, allowPartial } = input;
      const wanted = { ...queryOf({ ...input, limit }, context, signal), allowPartial };
      const file = fileOf(input, wanted);
      const read = input.format === "csv" ? allRecords : allRecordsInOrder;
      const pages = inOneTopic(context, signal, (admin) => read(admin, wanted));
      // Read before the response starts, so that a missing topic is an error rather than an empty file.
      let page = await pages.next();
      async function* chunks(): AsyncGenerator<Buffer> {
        if (file.head !== "") yield Buffer.from(file.head);
        for (; page.done !== true; page = await pages.next())
          for await (const slice of decodedSlices(file.decoder, page.value, () => signal.aborted))
            for (const records of batchesOf(slice, CHUNK_RECORDS)) yield Buffer.from(file.lines(records));
      }
      const summary = (): DownloadSummary => must(page.done === true ? page.value : undefined, "the last page");
      return { filename: `${input.topic}.${input.format}`, body: chunks(), summary };
    },
  }),
  "GET /topics/:topic/schemas": route({
    changes: false,
    summary: "The latest versions of the subjects TOPIC-key and TOPIC-value. Each is null if it does not exist.",
    input: z.object({ topic: topicName }),
    handle: ({ topic }, context) => topicSchemas(context, topic),
  }),
  "POST /schema-files/check": route({
    changes: false,
    summary:
      "Checks the text of an .avsc or .proto file and of the files that it needs, and returns a `format` for it.",
    input: z.object({
      files: z
        .array(z.object({ name: z.string().max(255), text: z.string().max(SCHEMA_LIMITS.bytes) }))
        .min(1)
        .max(SCHEMA_LIMITS.dependencies)
        .readonly(),
      message: z.string().max(1000).optional(),
      framing: z.enum(AVRO_FRAMINGS).optional(),
    }),
    handle: ({ files, message, framing }, context) => keepSchemaFiles(context, files, message, framing),
  }),
  "POST /topics/:topic/records": route({
    changes: true,
    summary:
      "Writes a record of up to 1 MiB. Data is text, `{ base64 }` or null. The key and value may be `{ json }` or `{ text, format }`.",
    input: z.object({
      topic: topicName,
      partition: partitionNumber.optional(),
      key: dataOrJson.default(null),
      value: dataOrJson,
      headers: z
        .array(z.object({ name: z.string().max(32_767), value: data }))
        .max(1000)
        .default([]),
    }),
    handle: async ({ topic, partition, key, value, headers }, context) =>
      produceRecord(context.admin, {
        topic,
        partition,
        ...(await encodeParts(context, topic, { key, value })),
        headers: headers.map((header) => ({ key: header.name, value: rawBytes(header.value) })),
      }),
  }),
};
