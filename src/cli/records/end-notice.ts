import { sleep } from "../../host/wait.ts";
import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { offsetsAt } from "./offset-ranges.ts";

const CHECK_MS = 500;

/** What decides where a run of `consume` starts. */
export type Start =
  | { readonly option: "--group" | "--share-group"; readonly groupId: string }
  | { readonly option: "--offset" | "--since" | undefined };

interface Reader {
  readonly start: Start;
  readonly readCommitted: boolean;
  /** None until it knows them. */
  readonly partitions: () => readonly TopicPartition[] | Promise<readonly TopicPartition[]>;
  readonly hasReached: (partition: TopicPartition, end: number) => boolean;
}

/** Tells a user at a terminal, once, that nothing is printed because all records are before the reader's start. */
export class EndNotice {
  readonly #cancelled = new AbortController();
  /** Resolves once it is cancelled and the client is closed, at the latest. */
  readonly ended: Promise<void>;

  constructor(client: KafkaClient, reader: Reader, io: ToolIo) {
    this.ended = io.interactive ? this.#watch(client, reader, io) : Promise.resolve();
  }

  /** Call it when a record arrives or the run ends. */
  cancel(): void {
    this.#cancelled.abort();
  }

  async #watch(client: KafkaClient, reader: Reader, { host, err }: ToolIo): Promise<void> {
    const { signal } = this.#cancelled;
    for (;;) {
      await sleep(host.timers, CHECK_MS, signal);
      // The consumer itself reports what is wrong with the cluster.
      const topics = signal.aborted ? undefined : await passedTopics(client, reader).catch(ignoreOperational);
      if (signal.aborted) return;
      if (topics === undefined) continue;
      if (topics.length > 0) for (const line of noticeLines(topics, reader.start)) err(line);
      return;
    }
  }
}

/** The topics that have records before the reader. Undefined unless it is at the end of all its partitions. */
async function passedTopics(client: KafkaClient, reader: Reader): Promise<string[] | undefined> {
  const partitions = await reader.partitions();
  if (partitions.length === 0) return undefined;
  const options = { readCommitted: reader.readCommitted, retryTimeoutMs: 0 };
  const ends = await offsetsAt(client, partitions, "latest", options);
  const endOf = (index: number): number => must(ends[index], "end offset");
  if (!partitions.every((partition, index) => reader.hasReached(partition, endOf(index)))) return undefined;
  const starts = await offsetsAt(client, partitions, "earliest", options);
  const filled = partitions.filter((_, index) => must(starts[index], "start offset") < endOf(index));
  return [...new Set(filled.map(({ topic }) => topic))];
}

/** A group that had no offsets has them now, so adding --from-beginning would not help it either. */
function noticeLines(topics: readonly string[], start: Start): string[] {
  const waiting = `waiting for new records at the end of ${topics.join(", ")}`;
  const choices = "--from-beginning or --last 10";
  if (start.option === undefined) return [`${waiting}. To see earlier ones, add ${choices}`];
  const looking = `To see earlier ones, replace ${start.option} with ${choices}`;
  if (!("groupId" in start)) return [`${waiting}. ${looking}`];
  const reset = [
    `odradek groups reset ${shellWord(start.groupId)}`,
    ...(start.option === "--share-group" ? ["--share"] : []),
    ...topics.map((topic) => `--topic ${shellWord(topic)}`),
    "--to-earliest --execute",
  ];
  return [`${waiting}. ${looking}`, `To make the group read them, stop its members and run: ${reset.join(" ")}`];
}
