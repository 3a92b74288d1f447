import { inflateRawSync } from "node:zlib";
import { crc32 } from "../../kafka/records/crc.ts";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { Codec } from "../../kafka/records/batch.ts";
import { decompress, type Decompressed } from "../../kafka/records/compression.ts";
import { errorCode, isOperational, toError } from "../../lib/error.ts";
import { sizeText } from "../../lib/text/wording.ts";
import { excerpt } from "../exact-json.ts";
import { invalidData, SCHEMA_LIMITS } from "../types.ts";
import { linkSchema, readSchema } from "./link.ts";
import type { AvroType } from "./model.ts";
import { AvroReader } from "./reader.ts";

/**
 * A container is a magic number, a map with its schema and codec, and a marker. Each block then has a count of values,
 * their bytes and the marker again. Source: Avro 1.12's specification, "Object Container Files".
 */

const MAGIC_BYTES = 4;
const MARKER_BYTES = 16;
const CRC_BYTES = 4;
const CODECS = new Map<string, (block: Buffer, bytesMax: number) => Decompressed>([
  ["null", (block) => block],
  ["deflate", inflate],
  ["snappy", unpackSnappy],
  ["zstandard", (block, bytesMax) => decompress(Codec.zstd, block, { magic: 2, bytesMax })],
]);

const fail = (problem: string): Error => invalidData("Avro container", problem);

/** The container's only value, or else an array of its values, in Avro's binary encoding. */
export function readContainer(payload: Buffer): { type: AvroType; data: Buffer } {
  const reader = new AvroReader(payload.subarray(MAGIC_BYTES), fail);
  const metadata = new Map(reader.blocks(() => [reader.string(), reader.bytes()] as const));
  const element = schemaIn(metadata.get("avro.schema"));
  const codec = metadata.get("avro.codec")?.toString() ?? "null";
  const unpack = CODECS.get(codec);
  if (unpack === undefined)
    throw fail(`its codec is ${excerpt(codec)}, and only ${[...CODECS.keys()].join(", ")} can be read`);
  const marker = reader.take(MARKER_BYTES);
  const blocks: Buffer[] = [];
  let [total, bytesLeft] = [0, SCHEMA_LIMITS.containerBytes];
  while (reader.left > 0) {
    const count = Number(reader.long());
    const block = unpack(reader.bytes(), bytesLeft);
    const isFramed = count >= 0 && reader.take(MARKER_BYTES).equals(marker);
    if (!isFramed || block === "corrupt") throw fail(`block ${blocks.length + 1} is damaged`);
    if (block === "too large" || block.length > bytesLeft)
      throw fail(
        `its data exceeds ${sizeText(SCHEMA_LIMITS.containerBytes)}. Save its bytes, and read them with Avro's tools`,
      );
    blocks.push(block);
    bytesLeft -= block.length;
    total += count;
  }
  if (total > SCHEMA_LIMITS.values) throw fail(`it has more than ${SCHEMA_LIMITS.values} values`);
  if (total === 1) return { type: element, data: Buffer.concat(blocks) };
  const start = total === 0 ? [] : [new BinaryWriter().sint32(total).finish()];
  return { type: { kind: "array", json: {}, element }, data: Buffer.concat([...start, ...blocks, Buffer.of(0)]) };
}

function schemaIn(text: Buffer | undefined): AvroType {
  if (text === undefined) throw fail("it has no schema");
  if (text.length > SCHEMA_LIMITS.bytes) throw fail(`its schema exceeds ${sizeText(SCHEMA_LIMITS.bytes)}`);
  try {
    return linkSchema(readSchema(text.toString()), new Map());
  } catch (error) {
    throw isOperational(error) ? fail(`its schema is invalid: ${toError(error).message}`) : error;
  }
}

function inflate(block: Buffer, bytesMax: number): Decompressed {
  try {
    // Copied, since a small result would keep zlib's whole chunk.
    return Buffer.from(inflateRawSync(block, { maxOutputLength: bytesMax + 1 }));
  } catch (error) {
    return errorCode(error) === "ERR_BUFFER_TOO_LARGE" ? "too large" : "corrupt";
  }
}

function unpackSnappy(block: Buffer, bytesMax: number): Decompressed {
  const data = decompress(Codec.snappy, block.subarray(0, -CRC_BYTES), { magic: 2, bytesMax });
  return typeof data === "string" || crc32(data) === block.readUInt32BE(block.length - CRC_BYTES) ? data : "corrupt";
}
