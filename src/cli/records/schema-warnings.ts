import { sendHttp } from "../../host/real/http/http-request.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { RegistryClient, type RegistryAddress } from "../../schemas/client.ts";
import type { Formats } from "../../schemas/data-formats.ts";
import type { Part } from "../../schemas/format-names.ts";
import { namesSchema, type DecodableRecord, type Decoded, type Decoder } from "../../schemas/record-decoder.ts";
import type { ToolIo } from "../io/tool-io.ts";
import type { OnLoss } from "./record-json.ts";
import type { LineRecord } from "./record-line.ts";

/** `produce` works without the registry, so it does not wait long for one. */
const LOOKUP_MS_MAX = 2000;
/** A Java Long usually begins with a zero byte, as a record with a schema does. */
export const LONG_BYTES = 8;

/** Returns a function that warns, once for each of `parts`, of data that lacks the schema which the topic has. */
export async function plainDataWarner(
  registry: RegistryAddress,
  topic: string,
  parts: readonly Part[],
  err: ToolIo["err"],
): Promise<(record: LineRecord) => void> {
  const client = new RegistryClient(registry, sendHttp, LOOKUP_MS_MAX);
  const versions = await Promise.all(parts.map((part) => client.versions(`${topic}-${part}`).catch(ignoreOperational)));
  const unwarned = new Set(parts.filter((_, index) => versions[index] !== undefined));
  return (record) => {
    for (const part of unwarned) {
      if (record[part] === null || namesSchema(record, part)) continue;
      unwarned.delete(part);
      const option = part === "key" ? "--key-subject" : "--subject";
      err(
        `warning: ${topic} has a schema for its ${part}s, and its consumers may fail on plain text. ` +
          `Encode them with ${option} ${topic}-${part}, or add --${part}-format text if you mean it`,
      );
    }
  };
}

/** For `consume` without a registry: warns, once for each topic, if one of `parts` seems to name a schema. */
export function withRegistryWarning<Consumed extends DecodableRecord>(
  format: (record: Consumed) => readonly Buffer[],
  parts: readonly Part[],
  err: ToolIo["err"],
): typeof format {
  if (parts.length === 0) return format;
  const warned = new Set<string | undefined>();
  return (record) => {
    const part = parts.find((one) => record[one]?.length !== LONG_BYTES && namesSchema(record, one));
    if (part !== undefined && !warned.has(record.topic)) {
      warned.add(record.topic);
      err(
        `warning: a ${part} of ${record.topic} seems to need a schema registry, and is printed as its bytes. ` +
          "Start one with odradek up --registry, name one with --registry URL, or add --raw if you mean it",
      );
    }
    return format(record);
  };
}

/** Returns a function that warns, once of each kind, of what a copy of a decoded record in these formats lacks. */
export function lossWarner(formats: Formats, err: ToolIo["err"]): OnLoss {
  const warned = new Set<string>();
  return (part, lost, keptBy) => {
    if (keptBy !== undefined && formats[part] === keptBy) return;
    const warning = `warning: a ${part} is written without ${lost}. For an exact copy, use consume --json --raw`;
    if (!warned.has(warning)) err(warning);
    warned.add(warning);
  };
}

/** Warns of data that seems to be read in the wrong format, or in part: once for each topic, part and kind of doubt. */
export function withFormatWarnings(decoder: Decoder, parts: readonly Part[], err: ToolIo["err"]): Decoder {
  const warned = new Set<string>();
  return {
    get: (bytes) => decoder.get(bytes),
    awaitsRegistry: (bytes) => decoder.awaitsRegistry(bytes),
    forget: (records) => decoder.forget(records),
    async decode(records, budget) {
      const count = await decoder.decode(records, budget);
      for (const record of records.slice(0, count))
        for (const part of parts) {
          const decoded = decoder.get(record[part]);
          if (decoded === undefined) continue;
          for (const [kind, doubt] of [
            doubtAbout(decoded, record[part], part),
            ...caveatsOf(decoded, part),
          ].entries()) {
            if (doubt === undefined || warned.has(`${record.topic}-${part} ${kind}`)) continue;
            warned.add(`${record.topic}-${part} ${kind}`);
            err(`warning: a ${part} of ${record.topic} ${doubt}`);
          }
        }
      return count;
    },
  };
}

function doubtAbout(decoded: Decoded, bytes: Buffer | null, part: Part): string | undefined {
  if ("format" in decoded)
    return "problem" in decoded ? `does not fit --${part}-format: ${decoded.problem}` : undefined;
  const ifLong = bytes?.length === LONG_BYTES ? `If it is a Java Long, add --${part}-format long` : undefined;
  if ("problem" in decoded) return ifLong && `cannot be decoded with a schema. ${ifLong}`;
  if (decoded.isGuess !== true) return undefined;
  const advice = ifLong ?? `If it looks wrong, add --${part}-format or --raw`;
  return `is decoded by a guess: schema ${decoded.schemaId} is not registered for this topic's ${part}s. ${advice}`;
}

/** Each kind has its own index. */
function caveatsOf(decoded: Decoded, part: Part): (string | undefined)[] {
  if ("problem" in decoded) return [];
  const { unknownFields, nonUtf8Fields, schemaFlaw, framing, possibleFramings } = decoded;
  const advice = "format" in decoded ? "If it is another message, name that as FILE.proto:MESSAGE. " : "";
  return [
    unknownFields &&
      `has fields that are not printed, because its schema lacks them or gives them another type: ${unknownFields.join(", ")}. ` +
        `${advice}Only a copy with --raw keeps them`,
    nonUtf8Fields &&
      `has strings that are not UTF-8, and are printed with U+FFFD: ${nonUtf8Fields.join(", ")}. Only a copy with --raw keeps their bytes`,
    schemaFlaw && `has a mistake in its schema at ${schemaFlaw}`,
    framing === "uuid16" ? "is a UUID of 16 bytes. To write such UUIDs, use the format uuid16" : undefined,
    possibleFramings &&
      `fits the Avro framings ${possibleFramings.join(" and ")}, and is read as the first, which may be wrong. ` +
        `Name the right one with --${part}-format ${possibleFramings.map((one) => `FILE.avsc:${one}`).join(" or ")}`,
  ];
}
