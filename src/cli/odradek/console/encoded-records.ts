import type { ConsumedRecord, RecordOptions } from "../../../run/local-cluster/local-cluster.ts";
import type { EncodedRecord, Position } from "../../../console/server/fault-control.ts";
import { UsageError } from "../../../lib/error.ts";

/** The records travel as one string of JSON, which must stay well below V8's limit. */
const JSON_MEBIBYTES_MAX = 128;

interface Content<T> {
  readonly key: T | null;
  readonly value: T | null;
  readonly headers: Readonly<Record<string, T | null>>;
}

export function decodeRecord(record: EncodedRecord): RecordOptions {
  return { ...record, ...mapContent(record, (text) => Buffer.from(text, "base64")) };
}

/** Throws ERR_USAGE if they are too large for one response. */
export function encodeRecords(records: readonly ConsumedRecord<Uint8Array>[]): (EncodedRecord & Position)[] {
  let length = 0;
  return records.map((record) => {
    const encoded = { ...record, ...mapContent(record, (bytes) => Buffer.from(bytes).toString("base64")) };
    length += JSON.stringify(encoded).length;
    if (length > JSON_MEBIBYTES_MAX * 2 ** 20)
      throw new UsageError(
        `consume: ${record.topic} takes more than ${JSON_MEBIBYTES_MAX} MiB as JSON: use a Kafka client`,
      );
    return encoded;
  });
}

function mapContent<From, To>({ key, value, headers }: Content<From>, convert: (data: From) => To): Content<To> {
  const map = (data: From | null): To | null => (data === null ? null : convert(data));
  return {
    key: map(key),
    value: map(value),
    headers: Object.fromEntries(Object.entries(headers).map(([name, data]) => [name, map(data)])),
  };
}
