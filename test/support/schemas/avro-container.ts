import { crc32, deflateRawSync } from "node:zlib";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { snappy, zstd } from "../../../src/kafka/records/compression/native.ts";

const CODECS = {
  deflate: deflateRawSync,
  snappy: (data) =>
    Buffer.concat([snappy().compressSync(data), new BinaryWriter().fixed32(crc32(data)).finish().toReversed()]),
  zstandard: (data) => new (zstd().Encoder)(1).encodeSync(data),
};

export function avroContainer(schema: unknown, blocks: [count: number, data: Buffer][], codec = "null"): Buffer {
  const marker = Buffer.alloc(16, 7);
  const writer = new BinaryWriter().raw(Buffer.from("Obj\x01")).sint32(2);
  const sized = (bytes) => writer.sint32(bytes.length).raw(bytes);
  for (const text of ["avro.schema", JSON.stringify(schema), "avro.codec", codec]) sized(Buffer.from(text));
  writer.sint32(0).raw(marker);
  for (const [count, data] of blocks) {
    writer.sint32(count);
    sized(CODECS[codec]?.(data) ?? data).raw(marker);
  }
  return Buffer.from(writer.finish());
}
