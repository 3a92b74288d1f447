import { setTimeout as sleep } from "node:timers/promises";
import { fetchOnce } from "../../../src/kafka/client/fetch/fetch-once.ts";
import { ignoreOperational } from "../../../src/lib/error.ts";
import { PARTITIONS, type ThreeServers } from "./three-servers.ts";

const READ_MS_MAX = 60_000;
const READ_BYTES_MAX = 16 * 1024 * 1024;

export interface ReadBack {
  readonly acknowledged: number;
  readonly missing: number;
}

/** Looks for each "PARTITION VALUE" of `written`. It retries, since a new leader's high watermark may be behind. */
export async function readBack(
  { client, signal }: ThreeServers,
  topic: string,
  written: () => Iterable<string>,
  firstOffsets?: ReadonlyMap<number, number>,
): Promise<ReadBack> {
  const wanted = PARTITIONS.map((partition) => ({
    topic,
    partition,
    offset: firstOffsets?.get(partition) ?? 0,
    bytesMax: READ_BYTES_MAX,
  }));
  const deadline = performance.now() + READ_MS_MAX;
  for (;;) {
    const missing = new Set(written());
    const acknowledged = missing.size;
    await client.metadata([topic]).catch(ignoreOperational);
    const results = await fetchOnce(client, wanted, { readCommitted: false, responseBytesMax: READ_BYTES_MAX });
    for (const { partition, value } of results.flatMap(({ records }) => records))
      missing.delete(`${partition} ${String(value)}`);
    if (missing.size === 0 || performance.now() > deadline) {
      const problem = results.find((result) => result.problem !== undefined)?.problem;
      if (problem !== undefined) throw new Error(`Failed to read the records back: ${problem}`);
      return { acknowledged, missing: missing.size };
    }
    await sleep(500, undefined, { signal });
  }
}
