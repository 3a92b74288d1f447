import type { AvroType } from "./model.ts";

/** CRC-64-AVRO of a schema's Parsing Canonical Form. Source: Avro 1.12's specification, "Schema Fingerprints". */

const POLYNOMIAL = 0xc15d_213a_a4d7_a795n;
const fingerprints = new WeakMap<AvroType, string>();

/** In hex, with its bytes in the order in which a single object has them. */
export function fingerprintOf(root: AvroType): string {
  const fingerprint = fingerprints.get(root) ?? crc64(JSON.stringify(parsingForm(root, new Set())));
  fingerprints.set(root, fingerprint);
  return fingerprint;
}

function crc64(text: string): string {
  let crc = POLYNOMIAL;
  for (const byte of Buffer.from(text)) {
    crc ^= BigInt(byte);
    for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ ((crc & 1n) * POLYNOMIAL);
  }
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(crc);
  return bytes.toString("hex");
}

function parsingForm(type: AvroType, seen: Set<AvroType>): unknown {
  if (type.kind === "union") return type.branches.map((branch) => parsingForm(branch, seen));
  if ("element" in type)
    return { type: type.kind, [type.kind === "array" ? "items" : "values"]: parsingForm(type.element, seen) };
  if (!("name" in type)) return type.kind;
  if (seen.has(type)) return type.name;
  seen.add(type);
  const head = { name: type.name, type: type.kind };
  if (type.kind === "enum") return { ...head, symbols: type.symbols };
  if (type.kind === "fixed") return { ...head, size: type.size };
  return { ...head, fields: type.fields.map((field) => ({ name: field.name, type: parsingForm(field.type, seen) })) };
}
