import type { Clock, Timers } from "../../../host/clock.ts";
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
  type FetchTarget,
} from "../../replication/fetch.ts";
import { fetchFrom } from "../../replication/sessionless-fetch.ts";

export interface MessageTarget extends FetchTarget {
  /** The oldest format to which message.downconversion.enable allows a conversion. */
  readonly oldestMagic: number;
}

export interface MessageOptions extends FetchOptions {
  /** The newest message format that the consumer can read. */
  readonly magic: LegacyMagic;
}

export interface MessageServices {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly work: RecordWork;
}

/** How many reads of one partition may in a row convert to no messages. */
const READS_MAX = 16;

/**
 * Continues a fetch that has just begun, for consumers that cannot read v2 batches. Partitions are down-converted one
 * after the other, each to at least one message if it has any. Such a consumer repeats its fetch offset after an empty
 * response, so batches that convert to nothing (control batches, compacted ones) are skipped here. If nothing follows
 * them, the fetch waits.
 * Source: KafkaApis.maybeConvertFetchedData; KIP-283.
 */
export async function fetchMessages(
  targets: readonly MessageTarget[],
  reading: Eventually<readonly Fetched[]>,
  options: MessageOptions,
  services: MessageServices,
): Promise<readonly Fetched[]> {
  const { clock, timers } = services;
  const deadlineMs = clock.monotonicMs() + options.maxWaitMs;
  /** The targets, advanced past the batches that convert to nothing. */
  let ahead: readonly MessageTarget[] = targets;
  let results: readonly Fetched[] = [];
  for (let fetched = await reading; ;) {
    const converted = await convertAll(targets, ahead, fetched, options, services);
    // An error at an offset past the requested one is not reported: the previous result stands.
    results = converted.map(({ result }, index) =>
      result.error !== ErrorCode.NONE && ahead[index]?.fetchOffset !== targets[index]?.fetchOffset
        ? (results[index] ?? result)
        : result,
    );
    const moved = converted.some(({ nextOffset }, index) => nextOffset !== ahead[index]?.fetchOffset);
    if (!moved || results.some((result) => result.bytes > 0 || isUrgent(result)) || clock.monotonicMs() >= deadlineMs)
      return results;
    ahead = ahead.map((target, index) => ({
      ...target,
      fetchOffset: converted[index]?.nextOffset ?? target.fetchOffset,
    }));
    fetched = await fetchFrom(ahead, { ...options, maxWaitMs: deadlineMs - clock.monotonicMs() }, timers);
  }
}

interface Converted {
  readonly result: Fetched;
  /** The offset after the batches that converted to nothing, or else the offset that was read. */
  readonly nextOffset: number;
}

async function convertAll(
  targets: readonly MessageTarget[],
  ahead: readonly MessageTarget[],
  fetched: readonly Fetched[],
  options: MessageOptions,
  services: MessageServices,
): Promise<Converted[]> {
  const all: Converted[] = [];
  let room = options.maxBytes;
  for (const [index, result] of fetched.entries()) {
    const [requested, from] = [targets[index], ahead[index]];
    if (requested === undefined || from === undefined) continue;
    if (options.pace?.spend(1) === true) await options.pace.pause();
    const converted = await convert(
      { requested, from, result, bytesMax: Math.min(requested.maxBytes, room) },
      options,
      services,
    );
    room = Math.max(0, room - converted.result.bytes);
    all.push(converted);
  }
  return all;
}

interface ToConvert {
  readonly requested: MessageTarget;
  readonly from: MessageTarget;
  readonly result: Fetched;
  readonly bytesMax: number;
}

async function convert(
  { requested, from, result, bytesMax }: ToConvert,
  options: MessageOptions,
  { work }: MessageServices,
): Promise<Converted> {
  const { magic, bound, leaderOnly } = options;
  let { chunks } = result;
  let nextOffset = from.fetchOffset;
  if (!needsDownConversion(chunks, magic)) return { result, nextOffset };
  if (magic < from.oldestMagic) return { result: failedFetch(ErrorCode.UNSUPPORTED_VERSION), nextOffset };
  for (let reads = 1; ; reads++) {
    const converted = await work.run("downConvert", { chunks, magic, fetchOffset: requested.fetchOffset, bytesMax });
    if (converted.kind === "refused") return { result: failedFetch(converted.error), nextOffset };
    if (typeof from.partition !== "number") from.partition.traffic.converted("fetchConversions", converted.converted);
    if (converted.bytes > 0)
      return { result: { ...result, chunks: converted.chunks, bytes: converted.bytes }, nextOffset };
    ({ nextOffset } = converted);
    const next =
      reads < READS_MAX
        ? await readPartition(
            from.partition,
            { ...from, fetchOffset: nextOffset },
            { bound, leaderOnly, maxBytes: from.maxBytes, minOneMessage: true },
          )
        : undefined;
    if (next === undefined || next.bytes === 0) return { result: { ...result, chunks: [], bytes: 0 }, nextOffset };
    ({ chunks } = next);
  }
}
