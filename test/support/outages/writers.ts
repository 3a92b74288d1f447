import { setTimeout as sleep } from "node:timers/promises";
import type { Decoded, Input } from "../../../src/codec/schema.ts";
import type { ClusterMetadata } from "../../../src/kafka/client/kafka-client.ts";
import { produce } from "../../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import { ignoreOperational } from "../../../src/lib/error.ts";
import { readBack, type ReadBack } from "./read-back.ts";
import { PARTITIONS, REQUEST_MS_MAX, SERVERS, TOPIC, type ThreeServers } from "./three-servers.ts";

/** The newest that Kafka 2.7.1 serves. */
const PRODUCE_VERSION = 8;
const STEADY_PAUSE_MS = 1000;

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
  /** By partition, the lowest acknowledged offset. Others may have written much before it. */
  readonly #firstOffsets = new Map<number, number>();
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

  /** Stops writing, and looks for every acknowledged record in the topic. */
  readBack(): Promise<ReadBack> {
    this.#stopped = true;
    return readBack(this.#servers, TOPIC, () => this.#acknowledged, this.#firstOffsets);
  }

  async #writeSteadily(partition: number): Promise<void> {
    const { signal } = this.#servers;
    await sleep((STEADY_PAUSE_MS * partition) / PARTITIONS.length);
    while (!this.#stopped && !signal.aborted) {
      await this.#write([partition], (request) =>
        sendToLeader(this.#servers, partition, request, `writer ${partition}`),
      );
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
    const written = response?.responses[0]?.partitionResponses.filter(({ errorCode }) => errorCode === 0) ?? [];
    for (const { index, baseOffset } of written) {
      this.#acknowledged.add(`${index} ${value}`);
      this.#firstOffsets.set(index, Math.min(baseOffset, this.#firstOffsets.get(index) ?? Infinity));
    }
    return written.map(({ index }) => index);
  }
}

/** Sends a request for one partition of TOPIC. Each channel has a lasting connection of its own. */
export async function sendToLeader(
  { client }: ThreeServers,
  partition: number,
  request: Input<typeof produce.request>,
  channel: string,
): Promise<Decoded<typeof produce.response>> {
  const sent = await client.sendToLeader(
    { topic: TOPIC, partition },
    produce,
    () => request,
    ({ responses }) => responses[0]?.partitionResponses[0]?.errorCode ?? -1,
    { channel, versions: { first: PRODUCE_VERSION, last: PRODUCE_VERSION } },
  );
  return sent.response;
}
