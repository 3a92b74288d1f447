import { setTimeout as sleep } from "node:timers/promises";
import type { Decoded, Input } from "../../../src/codec/schema.ts";
import { fetchOnce } from "../../../src/kafka/client/fetch-once.ts";
import type { ClusterMetadata } from "../../../src/kafka/client/kafka-client.ts";
import { produce } from "../../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import { ignoreOperational } from "../../../src/lib/error.ts";
import { PARTITIONS, REQUEST_MS_MAX, SERVERS, TOPIC, type ThreeServers } from "./three-servers.ts";

/** The newest that Kafka 2.7.1 serves. */
const PRODUCE_VERSION = 8;
const STEADY_PAUSE_MS = 1000;
const READ_MS_MAX = 60_000;
const READ_BYTES_MAX = 16 * 1024 * 1024;

/** Times are those of `performance.now()`. */
export interface Probe {
  readonly startMs: number;
  /** When every partition had acknowledged; undefined if one failed to. */
  readonly doneMs: number | undefined;
  /** Whether a broker named another leader than the one that acknowledged. */
  readonly hasStaleView: boolean;
  /** Each broker's metadata, if it responded. */
  readonly views: readonly (ClusterMetadata | undefined)[];
}

/** Writes unique records with acks=all: steadily on lasting connections, and in probes on new ones. */
export class Writers {
  readonly #servers: ThreeServers;
  readonly #acknowledged = new Set<string>();
  #requests = 0;
  #stopped = false;

  constructor(servers: ThreeServers) {
    this.#servers = servers;
    for (const partition of PARTITIONS) void this.#writeSteadily(partition);
  }

  /** Connects to all brokers at once, and writes to the partitions that each claims to lead. */
  async probe(): Promise<Probe> {
    const startMs = performance.now();
    const leaders = new Map<number, number>();
    let doneMs: number | undefined;
    const views = await Promise.all(
      SERVERS.map((id) =>
        this.#servers.visit(id, async (view, connection) => {
          const led =
            view.topics[0]?.partitions.filter(({ leaderId }) => leaderId === id).map((each) => each.partitionIndex) ??
            [];
          if (led.length === 0) return view;
          const written = await this.#write(led, (request) =>
            connection.send(produce, PRODUCE_VERSION, { ...request, timeoutMs: REQUEST_MS_MAX }),
          );
          for (const partition of written) leaders.set(partition, id);
          if (leaders.size === PARTITIONS.length) doneMs ??= performance.now();
          return view;
        }),
      ),
    );
    const hasStaleView = views
      .flatMap((view) => view?.topics[0]?.partitions ?? [])
      .some(({ partitionIndex, leaderId }) => leaderId >= 0 && leaderId !== (leaders.get(partitionIndex) ?? leaderId));
    return { startMs, doneMs, hasStaleView, views };
  }

  /** Stops writing, and reads the topic. It retries, since a new leader's high watermark may be behind. */
  async readBack(): Promise<{ readonly acknowledged: number; readonly missing: number }> {
    this.#stopped = true;
    const { client, signal } = this.#servers;
    const wanted = PARTITIONS.map((partition) => ({ topic: TOPIC, partition, offset: 0, bytesMax: READ_BYTES_MAX }));
    const deadline = performance.now() + READ_MS_MAX;
    for (;;) {
      const missing = new Set(this.#acknowledged);
      const acknowledged = missing.size;
      await client.metadata([TOPIC]).catch(ignoreOperational);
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

  async #writeSteadily(partition: number): Promise<void> {
    const { client, signal } = this.#servers;
    const options = { channel: `writer ${partition}`, versions: { first: PRODUCE_VERSION, last: PRODUCE_VERSION } };
    await sleep((STEADY_PAUSE_MS * partition) / PARTITIONS.length);
    while (!this.#stopped && !signal.aborted) {
      await this.#write([partition], async (request) => {
        const sent = await client.sendToLeader(
          { topic: TOPIC, partition },
          produce,
          () => request,
          ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode ?? -1,
          options,
        );
        return sent.response;
      });
      await sleep(STEADY_PAUSE_MS);
    }
  }

  /** Returns the partitions that acknowledged. */
  async #write(
    partitions: readonly number[],
    send: (request: Input<typeof produce.request>) => Promise<Decoded<typeof produce.response>>,
  ): Promise<number[]> {
    const value = String(++this.#requests);
    const records = [buildBatch([{ key: null, value: Buffer.from(value), timestamp: Date.now() }])];
    const topicData = [{ name: TOPIC, partitionData: partitions.map((index) => ({ index, records })) }];
    const response = await send({ transactionalId: null, acks: -1, timeoutMs: 30_000, topicData }).catch(
      ignoreOperational,
    );
    const written =
      response?.responses[0]?.partitionResponses.filter(({ errorCode }) => errorCode === 0).map(({ index }) => index) ??
      [];
    for (const partition of written) this.#acknowledged.add(`${partition} ${value}`);
    return written;
  }
}
