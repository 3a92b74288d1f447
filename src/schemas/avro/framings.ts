import { isOperational } from "../../lib/error.ts";
import type { Json } from "../exact-json.ts";
import { AVRO_FRAMINGS, type AvroFraming } from "../format-names.ts";
import { HEADER_BYTES, invalidData, startsLikeAvroContainer, type DecodeNotes, type DecodeOptions } from "../types.ts";
import { readContainer } from "./container.ts";
import { decodeAvro } from "./decode.ts";
import { fingerprintOf } from "./fingerprint.ts";
import type { AvroType } from "./model.ts";

const LIKELY_ID_MAX = 0xff_ffff;
/** A single object starts with this marker and its schema's fingerprint. */
const MARKER = 0xc3_01;
const SINGLE_OBJECT_BYTES = 10;

interface Framing {
  /** Whether to try it when the user has named none. */
  isCandidate(payload: Buffer): boolean;
  decode(root: AvroType, payload: Buffer, options: DecodeOptions): Json;
}

const FRAMINGS: Record<AvroFraming, Framing> = {
  plain: { isCandidate: () => true, decode: decodeAvro },
  registry: {
    isCandidate(payload) {
      const id = schemaIdIn(payload) ?? 0;
      return id > 0 && id <= LIKELY_ID_MAX;
    },
    decode(root, payload, options) {
      if (schemaIdIn(payload) === undefined) throw invalidData("", "the data does not start with a schema id");
      return decodeAvro(root, payload.subarray(HEADER_BYTES), options);
    },
  },
  "single-object": {
    isCandidate: hasMarker,
    decode(root, payload, options) {
      if (!hasMarker(payload)) throw invalidData("", "the data does not start like a single object");
      const fingerprint = payload.toString("hex", 2, SINGLE_OBJECT_BYTES);
      if (fingerprint !== fingerprintOf(root))
        throw invalidData(
          "",
          `the data is a single object of another schema: its fingerprint is ${fingerprint}, and the file's is ` +
            `${fingerprintOf(root)}. Use the version of the schema that wrote it`,
        );
      return decodeAvro(root, payload.subarray(SINGLE_OBJECT_BYTES), { ...options, isFramed: true });
    },
  },
  container: {
    isCandidate: startsLikeAvroContainer,
    decode(_root, payload, options) {
      if (!startsLikeAvroContainer(payload)) throw invalidData("", "the data does not start like a container");
      const { type, data } = readContainer(payload);
      return decodeAvro(type, data, { ...options, isFramed: true });
    },
  },
};

/** Decodes a schema file's data. Plain data may start like any framing, so without a `named` one, all candidates are tried. */
export function decodeFramed(
  root: AvroType,
  payload: Buffer,
  named: AvroFraming | undefined,
  options: DecodeOptions,
): Json {
  const candidates = named === undefined ? AVRO_FRAMINGS.filter((one) => FRAMINGS[one].isCandidate(payload)) : [named];
  const readings: { framing: AvroFraming; value: Json; notes: DecodeNotes }[] = [];
  const errors: Partial<Record<AvroFraming, unknown>> = {};
  for (const framing of candidates) {
    const notes: DecodeNotes = framing === "single-object" || framing === "container" ? { framing } : {};
    try {
      readings.push({ framing, notes, value: FRAMINGS[framing].decode(root, payload, { ...options, notes }) });
    } catch (error) {
      if (!isOperational(error)) throw error;
      errors[framing] = error;
    }
  }
  const [shown] = readings;
  // Plain data often starts with zeros, but rarely with the magic numbers of the other framings.
  if (shown === undefined) throw errors.container ?? errors["single-object"] ?? errors.plain ?? errors.registry;
  if (readings.length > 1) shown.notes.possibleFramings = readings.map(({ framing }) => framing);
  Object.assign(options.notes ?? {}, shown.notes);
  return shown.value;
}

function schemaIdIn(payload: Buffer): number | undefined {
  return payload.length >= HEADER_BYTES && payload[0] === 0 ? payload.readInt32BE(1) : undefined;
}

function hasMarker(payload: Buffer): boolean {
  return payload.length >= SINGLE_OBJECT_BYTES && payload.readUInt16BE() === MARKER;
}
