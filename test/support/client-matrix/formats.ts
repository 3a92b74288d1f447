import { beforeAll, describe, expect, test } from "vitest";
import type { KafkaCluster } from "../clusters/kafka-cluster.ts";
import type { ClientUnderTest, Codec, Message, Seen } from "./client.ts";
import { slug } from "./judge.ts";

/** A record as it was actually written. Some producers choose their own keys and values. */
export interface Written {
  readonly key: string | null;
  readonly value: string;
}

/** A client that predates message format 2, or is configured to behave like one. */
export interface OldClient {
  readonly name: string;
  readonly codecs: readonly Codec[];
  /** Produces to a single-partition topic, and resolves with the records once all are acknowledged. */
  produce(topic: string, messages: readonly Message[], codec: Codec): Promise<readonly Written[]>;
  /** Reads `count` records of partition 0 starting at `from`, in fetches of at most `fetchBytes`. */
  read(
    topic: string,
    options: { readonly from: number; readonly count: number; readonly fetchBytes?: number },
  ): Promise<readonly Seen[]>;
}

export interface FormatSubject {
  readonly cluster: KafkaCluster;
  readonly client: OldClient;
  /** Reads and writes format 2. */
  readonly modern: ClientUnderTest & Pick<OldClient, "read">;
  /** The topic that `writeModern` created. */
  readonly topic: string;
}

/** The number of records in each batch of `writeModern`. */
const BATCH = 300;
const MODERN_CODECS: readonly Codec[] = ["none", "gzip", "snappy", "lz4"];

/** Creates a single-partition topic with one large batch for each codec that old clients support. */
export async function writeModern(cluster: KafkaCluster, modern: ClientUnderTest, topic: string): Promise<void> {
  await cluster.createTopic(topic, 1);
  await cluster.inSync(topic);
  for (const codec of MODERN_CODECS) await modern.produce(topic, messagesOf(codec, BATCH), codec);
}

/**
 * Checks message format conversion for one old client.
 *
 * Invariants:
 * 1. A modern client reads the old client's records unchanged, with every codec.
 * 2. The old client reads a modern client's records unchanged, starting anywhere in a batch.
 * 3. With `limited`, 2 also holds for a fetch size smaller than a batch. Apache Kafka 2.7.1 fails this with
 *    some clients.
 */
export function testFormats(name: string, subject: () => FormatSubject, options: { readonly limited: boolean }): void {
  describe(name, () => {
    let it: FormatSubject;

    beforeAll(() => {
      it = subject();
    });

    test("a modern client reads its records unchanged, with every codec", async () => {
      const check = async (codec: Codec): Promise<void> => {
        const topic = `formats-${slug(name)}-${codec}`;
        await it.cluster.createTopic(topic, 1);
        await it.cluster.inSync(topic);
        const written = await it.client.produce(topic, messagesOf(codec, 60), codec);
        const read = await it.modern.read(topic, { from: 0, count: written.length });
        expect(read).toEqual(written.map((message, offset) => ({ partition: 0, offset, ...message })));
      };
      await Promise.all(it.client.codecs.map((codec) => check(codec)));
    });

    test("reads a modern client's batches of every codec from the start", async () => {
      await expectRead({ from: 0, count: BATCH * it.client.codecs.length });
    });

    test("reads from the middle of a batch", async () => {
      await Promise.all(it.client.codecs.map((_codec, index) => expectRead({ from: index * BATCH + 150, count: 10 })));
    });

    test.runIf(options.limited)("reads with a fetch size smaller than a batch", async () => {
      await expectRead({ from: 0, count: BATCH * it.client.codecs.length, fetchBytes: 1000 });
    });

    async function expectRead(wanted: {
      readonly from: number;
      readonly count: number;
      readonly fetchBytes?: number;
    }): Promise<void> {
      const all = MODERN_CODECS.flatMap((codec) => messagesOf(codec, BATCH)).map((message, offset): Seen => ({
        partition: 0,
        offset,
        ...message,
      }));
      expect(await it.client.read(it.topic, wanted)).toEqual(all.slice(wanted.from, wanted.from + wanted.count));
    }
  });
}

function messagesOf(codec: Codec, count: number): Message[] {
  return Array.from({ length: count }, (_, index) => ({
    key: `${codec}-${index}`,
    value: `${index} ${"of many ".repeat(index % 7)}`,
  }));
}
