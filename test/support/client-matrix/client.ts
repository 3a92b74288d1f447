import { eventually, type ServerProcess, type ServerOptions } from "../harness/processes.ts";

export type Codec = "none" | "gzip" | "snappy" | "lz4" | "zstd";

export interface Message {
  readonly key: string;
  readonly value: string;
}

/** A record as a consumer received it. */
export interface Seen {
  readonly partition: number;
  readonly offset: number;
  /** Null if the record has no key or the client does not report it. */
  readonly key: string | null;
  readonly value: string;
}

export interface MemberOptions {
  /** The group.instance.id of a static member. Its session lasts two minutes, so that a slow restart fits in it. */
  readonly instanceId?: string;
  /** Uses cooperative rebalancing (KIP-429). */
  readonly cooperative?: boolean;
  /** Uses group.protocol=consumer (KIP-848), with the broker's session timeout. */
  readonly consumerProtocol?: boolean;
  /** Keeps at most one offset commit in flight (confluent-kafka's driver only). */
  readonly commitsOneByOne?: boolean;
  /** Leaves out the workaround for a coordinator that crashes (@platformatic/kafka's driver only). */
  readonly expectsNoCrash?: boolean;
}

/** A third-party client. Each call runs in its own process, and rejects with the client's error output. */
export interface ClientUnderTest {
  readonly name: string;
  readonly codecs: readonly Codec[];
  /** Undefined if the client cannot create topics. */
  readonly create?: (topic: string, partitions: number, replicas: number) => Promise<void>;
  /** Produces with acks=all and resolves when every message is acknowledged. */
  produce(topic: string, messages: readonly Message[], codec: Codec): Promise<void>;
  /** Joins a group with a 6 s session timeout, reads from the start of the topic, and commits frequently. */
  consumer(topic: string, group: string, options?: MemberOptions): Consumer;
  /** Committed offsets by partition. Undefined if the client cannot fetch them. */
  readonly committed?: (group: string, topic: string) => Promise<ReadonlyMap<number, number>>;
}

/** An event that a driver prints, as one JSON object per line. */
export type ConsumerEvent =
  | { readonly event: "assigned"; readonly partitions: readonly number[] }
  /** Partitions added to the current assignment. */
  | { readonly event: "added"; readonly partitions: readonly number[] }
  | { readonly event: "revoked"; readonly partitions: readonly number[] }
  | { readonly event: "committed"; readonly offsets: Readonly<Record<string, number>> }
  | { readonly event: "error"; readonly message: string }
  /** The consumer has left its group and is only releasing resources. */
  | { readonly event: "closed" }
  | ({ readonly event: "record" } & Seen);

/** One group member: a consumer process and the state that it has reported. */
export class Consumer {
  readonly assigned = new Set<number>();
  readonly records: Seen[] = [];
  readonly errors: string[] = [];
  /** The latest acknowledged commit of each partition. Empty if the client does not report commits. */
  readonly committed = new Map<number, number>();
  /** The number of assignments received, including empty ones. */
  assignments = 0;
  readonly process: ServerProcess;

  /** `start` spawns the process with the given options; `eventOf` parses its output lines. */
  constructor(
    start: (options: ServerOptions) => ServerProcess,
    eventOf: (line: string) => ConsumerEvent | readonly ConsumerEvent[] | undefined,
  ) {
    this.process = start({ onLine: (line) => [eventOf(line) ?? []].flat().forEach((event) => this.#hear(event)) });
  }

  /** Sends SIGTERM, so that the consumer leaves its group. */
  async stop(): Promise<void> {
    void this.process.stop("SIGTERM");
    await eventually("a member that was told to stop has ended", () => !this.process.running).catch(
      (error: unknown) => {
        throw new Error(`${String(error)}\n${this.process.output.slice(-4000)}`, { cause: error });
      },
    );
  }

  async kill(): Promise<void> {
    await this.process.stop("SIGKILL");
  }

  #hear(event: ConsumerEvent): void {
    switch (event.event) {
      case "assigned":
      case "added":
        if (event.event === "assigned") this.assigned.clear();
        for (const partition of event.partitions) this.assigned.add(partition);
        this.assignments++;
        return;
      case "revoked":
        for (const partition of event.partitions) this.assigned.delete(partition);
        return;
      case "committed":
        for (const [partition, offset] of Object.entries(event.offsets)) this.committed.set(Number(partition), offset);
        return;
      case "error":
        this.errors.push(event.message);
        return;
      case "closed":
        // librdkafka 2.0.2 may leak a partition that it once lost, and then never returns from rd_kafka_destroy.
        void this.kill();
        return;
      case "record":
        this.records.push({ partition: event.partition, offset: event.offset, key: event.key, value: event.value });
    }
  }
}

/** librdkafka logs this with debug=consumer. */
const CLOSED = /^%7\|.*\|CLOSE\|.*: Consumer closed$/;

/** Parses a driver's event. Returns undefined for any other output of the client. */
export function driverEvent(line: string): ConsumerEvent | undefined {
  if (CLOSED.test(line)) return { event: "closed" };
  return line.startsWith('{"event"') ? (JSON.parse(line) as ConsumerEvent) : undefined;
}
