import type { Clock } from "../../../host/clock.ts";
import { must } from "../../../lib/assert.ts";
import type { Eventually } from "../../../lib/async/eventually.ts";
import type { RecordWork } from "../../log/work/record-work.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { needsDownConversion } from "../../records/conversion.ts";
import type { LegacyMagic } from "../../records/legacy.ts";
import {
  failedFetch,
  isUrgent,
  readPartition,
  type Fetched,
  type FetchOptions,
  type PartitionFetch,
} from "../../replication/fetch.ts";
import type { Partition } from "../../replication/partition.ts";

export interface MessageTarget {
  readonly requested: PartitionFetch;
  readonly found: Partition | ErrorCode;
  /** See `SessionEntry`. */
  readonly isSetAside: boolean;
  /** See `FetchTarget`. */
  readonly oldestMagic: number;
}

/** Reads each target from its offset, and waits if there is too little. */
type ReadFrom = (offsets: readonly number[], maxWaitMs: number) => Eventually<readonly Fetched[]>;

export interface MessageOptions extends FetchOptions {
  /** The newest message format that the consumer can read. */
  readonly magic: LegacyMagic;
}

export interface MessageServices {
  readonly clock: Clock;
  readonly work: RecordWork;
}

/** How many reads of one partition may in a row convert to no messages. */
const READS_MAX = 16;

/**
 * A fetch for consumers that cannot read v2 batches. Partitions are down-converted one
 * after the other, each to at least one message if it has any. Such a consumer repeats its fetch offset after an empty
 * response, so batches that convert to nothing (control batches, compacted ones) are skipped here. If nothing follows
 * them, the fetch waits.
 * Source: KafkaApis.maybeConvertFetchedData; KIP-283.
 */
export async function fetchMessages(
  targets: readonly MessageTarget[],
  readFrom: ReadFrom,
  options: MessageOptions,
  services: MessageServices,
): Promise<readonly Fetched[]> {
  const { clock } = services;
  const deadlineMs = clock.monotonicMs() + options.maxWaitMs;
  const requestedOffsets = targets.map(({ requested }) => requested.fetchOffset);
  /** Past the batches that convert to nothing. */
  let offsets = requestedOffsets;
  let results: readonly Fetched[] = [];
  for (let maxWaitMs = options.maxWaitMs; ;) {
    const converted = await convertAll(targets, offsets, await readFrom(offsets, maxWaitMs), options, services);
    // An error at an offset past the requested one is not reported: the previous result stands.
    results = converted.map(({ result }, index) =>
      result.error !== ErrorCode.NONE && offsets[index] !== requestedOffsets[index]
        ? (results[index] ?? result)
        : result,
    );
    const moved = converted.some(({ nextOffset }, index) => nextOffset !== offsets[index]);
    maxWaitMs = deadlineMs - clock.monotonicMs();
    const isDue = results.some(
      (result, index) => result.bytes > 0 || (isUrgent(result) && targets[index]?.isSetAside !== true),
    );
    if (!moved || isDue || maxWaitMs <= 0) return results;
    offsets = converted.map(({ nextOffset }) => nextOffset);
  }
}

interface Converted {
  readonly result: Fetched;
  /** The offset after the batches that converted to nothing, or else the offset that was read. */
  readonly nextOffset: number;
}

async function convertAll(
  targets: readonly MessageTarget[],
  offsets: readonly number[],
  fetched: readonly Fetched[],
  options: MessageOptions,
  services: MessageServices,
): Promise<Converted[]> {
  const all: Converted[] = [];
  let room = options.maxBytes;
  for (const [index, result] of fetched.entries()) {
    const target = must(targets[index], "a result's target");
    const fromOffset = must(offsets[index], "a result's offset");
    if (options.pace?.spend(1) === true) await options.pace.pause();
    const converted = await convert(
      { target, fromOffset, result, bytesMax: Math.min(target.requested.maxBytes, room) },
      options,
      services,
    );
    room = Math.max(0, room - converted.result.bytes);
    all.push(converted);
  }
  return all;
}

interface ToConvert {
  readonly target: MessageTarget;
  readonly fromOffset: number;
  readonly result: Fetched;
  readonly bytesMax: number;
}

async function convert(
  { target: { requested, found, oldestMagic }, fromOffset, result, bytesMax }: ToConvert,
  options: MessageOptions,
  { work }: MessageServices,
): Promise<Converted> {
  const { magic, bound, leaderOnly } = options;
  let { chunks } = result;
  let nextOffset = fromOffset;
  if (!needsDownConversion(chunks, magic)) return { result, nextOffset };
  if (magic < oldestMagic) return { result: failedFetch(ErrorCode.UNSUPPORTED_VERSION), nextOffset };
  for (let reads = 1; ; reads++) {
    const converted = await work.run("downConvert", { chunks, magic, fetchOffset: requested.fetchOffset, bytesMax });
    if (converted.kind === "refused") return { result: failedFetch(converted.error), nextOffset };
    if (typeof found !== "number") found.traffic.converted("fetchConversions", converted.converted);
    if (converted.bytes > 0)
      return { result: { ...result, chunks: converted.chunks, bytes: converted.bytes }, nextOffset };
    ({ nextOffset } = converted);
    const next =
      reads < READS_MAX
        ? await readPartition(
            found,
            { ...requested, fetchOffset: nextOffset },
            { bound, leaderOnly, maxBytes: requested.maxBytes, minOneMessage: true },
          )
        : undefined;
    if (next === undefined || next.bytes === 0) return { result: { ...result, chunks: [], bytes: 0 }, nextOffset };
    ({ chunks } = next);
  }
}
