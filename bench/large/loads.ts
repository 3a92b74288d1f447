import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { ErrorCode, errorName } from "../../src/kafka/protocol/error-codes.ts";
import { must } from "../../src/lib/assert.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import { encodeProduce, ReplayConnection, REQUEST_MS_MAX } from "../../test/support/busy/replay-connection.ts";
import { advance } from "../../test/support/large/forge.ts";
import { connectTo } from "../topics.ts";
import { MIB, TOPIC, type LargeCluster } from "./cluster.ts";

/** A consumer's defaults. */
export const FETCH_BYTES = { partition: MIB, response: 50 * MIB } as const;
const FETCH_VERSION = 11;
const WRITE = { valueBytes: 100_000, intervalMs: 250 } as const;

/**
 * Reads and checks at least the first `bytes` of each forged partition, and returns how much it has received. A real
 * consumer would fetch ahead, into the holes.
 */
export async function replay(address: string, partitions: number, bytes: number): Promise<number> {
  const connection = await connectTo(address);
  const cursors = Array.from({ length: partitions }, (_, partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: FETCH_BYTES.partition,
    received: 0,
  }));
  try {
    for (let open = cursors; open.length > 0; open = open.filter(({ received }) => received < bytes)) {
      const { responses } = await connection.send(apis.fetch, FETCH_VERSION, {
        maxWaitMs: 500,
        minBytes: 1,
        maxBytes: FETCH_BYTES.response,
        topics: [{ topic: TOPIC, partitions: open.toSorted((a, b) => a.received - b.received) }],
        forgottenTopicsData: [],
      });
      for (const { partitionIndex, errorCode, records } of must(responses[0], "the topic").partitions) {
        if (errorCode !== ErrorCode.NONE) throw new Error(`Partition ${partitionIndex}: ${errorName(errorCode)}`);
        if (records !== null) advance(must(cursors[partitionIndex], "the partition"), Buffer.concat(records));
        // The checks must not delay the writes that this process times.
        await nextTurn();
      }
    }
  } finally {
    connection.close();
  }
  return cursors.reduce((sum, { received }) => sum + received, 0);
}

export interface Writes {
  /** From when each write was due until it was acknowledged, with any retries. */
  readonly waitsMs: readonly number[];
  readonly leaderChanges: number;
}

/** Writes to the topic's first partition, with acks=all and at a steady rate, until `work` ends. */
export async function writesDuring(
  cluster: LargeCluster,
  topic: string,
  work: () => Promise<unknown>,
): Promise<Writes> {
  const request = encodeProduce(topic, [0], { acks: -1, valueBytes: WRITE.valueBytes });
  const findLeader = async (): Promise<number | undefined> => {
    const metadata = await cluster.client.metadata([topic]).catch(ignoreOperational);
    return cluster.ids.find((id) => id === metadata?.topics[0]?.partitions[0]?.leaderId);
  };
  let leader = must(await findLeader(), `the leader of ${topic}`);
  let connection = new ReplayConnection(cluster.address(leader));
  const writes = { waitsMs: [] as number[], leaderChanges: 0 };
  const end = { ms: Infinity };
  const keepWriting = async (): Promise<void> => {
    for (let dueMs = performance.now(); dueMs < end.ms;) {
      await sleep(Math.max(0, dueMs - performance.now()));
      const response = await connection.send(request).catch(ignoreOperational);
      if (response?.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE) {
        writes.waitsMs.push(performance.now() - dueMs);
        dueMs += WRITE.intervalMs;
        continue;
      }
      connection.close();
      if (performance.now() > end.ms + REQUEST_MS_MAX) throw new Error(`Writes to ${topic} keep failing`);
      await sleep(WRITE.intervalMs);
      const next = (await findLeader()) ?? leader;
      if (next !== leader) writes.leaderChanges++;
      leader = next;
      connection = new ReplayConnection(cluster.address(leader));
    }
    connection.close();
  };
  await Promise.all([keepWriting(), work().finally(() => (end.ms = performance.now()))]);
  return writes;
}
