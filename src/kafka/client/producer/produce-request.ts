import type { Decoded, Input } from "../../../codec/schema.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import type { produce } from "../../protocol/messages/produce.ts";
import { Codec } from "../../records/batch.ts";
import type { VersionBounds } from "../connection/api-negotiation.ts";

export interface ProduceSettings {
  readonly transactionalId?: string | null | undefined;
  readonly acks: -1 | 0 | 1;
  /** How long the leader waits for its followers. */
  readonly timeoutMs: number;
}

export interface ProduceResult {
  readonly code: number;
  /** Of the batch's first record. */
  readonly offset: number;
  readonly message: string | null;
}

/** Version 3 adds v2 record batches, and version 7 Zstandard. */
export function produceVersions(codec: number = Codec.none): VersionBounds {
  return { first: codec === Codec.zstd ? 7 : 3 };
}

export function buildProduce(
  topic: string,
  batches: readonly (readonly [partition: number, batch: Buffer])[],
  { transactionalId = null, acks, timeoutMs }: ProduceSettings,
): Input<typeof produce.request> {
  const partitionData = batches.map(([index, batch]) => ({ index, records: [batch] }));
  return { transactionalId, acks, timeoutMs, topicData: [{ name: topic, partitionData }] };
}

/** Returns a lookup by partition. One that the response omits has UNKNOWN_SERVER_ERROR. */
export function readProduce({ responses }: Decoded<typeof produce.response>): (partition: number) => ProduceResult {
  const reported = new Map(responses[0]?.partitionResponses.map((one) => [one.index, one]));
  return (partition) => {
    const result = reported.get(partition);
    return {
      code: result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR,
      offset: result?.baseOffset ?? -1,
      message: result?.recordErrors[0]?.batchIndexErrorMessage ?? result?.errorMessage ?? null,
    };
  };
}
