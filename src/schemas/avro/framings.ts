import { isOperational } from "../../lib/error.ts";
import type { Json } from "../exact-json.ts";
import { HEADER_BYTES, invalidData, startsLikeAvroContainer, type DecodeOptions } from "../types.ts";
import { readContainer } from "./container.ts";
import { decodeAvro } from "./decode.ts";
import { fingerprintOf } from "./fingerprint.ts";
import type { AvroType } from "./model.ts";

const LIKELY_ID_MAX = 0xff_ffff;
/** A single object starts with this marker and its schema's fingerprint. */
const MARKER = 0xc3_01;
const SINGLE_OBJECT_BYTES = 10;

/** Decodes a schema file's data: bare, after a registry's schema id, or in one of the framings of Avro's specification. */
export function decodeFramed(root: AvroType, payload: Buffer, options: DecodeOptions): Json {
  const { notes = {} } = options;
  // Data with a schema id can happen to decode from its first byte too, so the id is tried first.
  const id = payload.length >= HEADER_BYTES && payload[0] === 0 ? payload.readInt32BE(1) : 0;
  if (id > 0 && id <= LIKELY_ID_MAX) {
    try {
      return decodeAvro(root, payload.subarray(HEADER_BYTES), options);
    } catch (error) {
      if (!isOperational(error)) throw error;
    }
  }
  const hasMarker = payload.length >= SINGLE_OBJECT_BYTES && payload.readUInt16BE() === MARKER;
  const fingerprint = hasMarker ? payload.toString("hex", 2, SINGLE_OBJECT_BYTES) : undefined;
  if (hasMarker && fingerprint === fingerprintOf(root)) {
    notes.framing = "single-object";
    return decodeAvro(root, payload.subarray(SINGLE_OBJECT_BYTES), { ...options, isFramed: true });
  }
  // Bare data may start like either framing.
  try {
    return decodeAvro(root, payload, options);
  } catch (error) {
    if (!isOperational(error)) throw error;
    if (hasMarker)
      throw invalidData(
        "",
        `the data is a single object of another schema: its fingerprint is ${fingerprint}, and the file's is ` +
          `${fingerprintOf(root)}. Use the version of the schema that wrote it`,
      );
    if (!startsLikeAvroContainer(payload)) throw error;
  }
  notes.framing = "container";
  const { type, data } = readContainer(payload);
  return decodeAvro(type, data, { ...options, isFramed: true });
}
