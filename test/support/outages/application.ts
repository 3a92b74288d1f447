import { findCoordinator } from "../../../src/kafka/protocol/messages/find-coordinator.ts";
import { must } from "../../../src/lib/assert.ts";
import { FAILOVER_SETTINGS } from "../../../src/lib/network/client-settings.ts";
import { JVM_MS_MAX } from "../apache/newest-kafka.ts";
import { eventually } from "../harness/processes.ts";
import type { ClientProcess, Library, Step } from "./client-process.ts";
import { readBack, type ReadBack } from "./read-back.ts";
import { PARTITIONS, type ThreeServers } from "./three-servers.ts";

interface Kind {
  /** Also the name of its topic. */
  readonly id: string;
  readonly title: string;
  readonly library: Library;
  readonly settings: Readonly<Record<string, string>>;
}

export const APPLICATIONS: readonly Kind[] = [
  { id: "java-default", title: "Java, defaults", library: "java", settings: {} },
  { id: "java-recommended", title: "Java, recommended", library: "java", settings: FAILOVER_SETTINGS.java },
  { id: "librdkafka-default", title: "librdkafka, defaults", library: "librdkafka", settings: {} },
  {
    id: "librdkafka-recommended",
    title: "librdkafka, recommended",
    library: "librdkafka",
    settings: FAILOVER_SETTINGS.librdkafka,
  },
];

/** Dozens of applications share the machine with their clusters. */
const SEND_INTERVAL_MS = 400;

/** When a record was sent, acknowledged and consumed, by `performance.now()`. */
export type RecordTimes = { readonly sent: number } & Partial<Record<Step, number>>;

/** An idempotent producer with acks=all, and a group consumer that reads its records. */
export class Application {
  readonly id: string;
  readonly #servers: ThreeServers;
  readonly #process: ClientProcess;
  /** A record's value is its index. */
  readonly #records: RecordTimes[] = [];
  readonly #send: (partition: number, value: number) => void;
  #timer: NodeJS.Timeout | undefined;

  private constructor({ id, settings }: Kind, process: ClientProcess, servers: ThreeServers, group: string) {
    this.id = id;
    this.#servers = servers;
    this.#process = process;
    this.#send = process.open(
      id,
      group,
      { "bootstrap.servers": servers.bootstrap, ...settings },
      (step, value, atMs) => {
        must(this.#records[value], "the record")[step] ??= atMs;
      },
    );
    servers.signal.addEventListener("abort", () => clearInterval(this.#timer));
  }

  /** Resolves when it has written to every partition and read from it. Broker `coordinator` has its group. */
  static async start(
    kind: Kind,
    process: ClientProcess,
    servers: ThreeServers,
    coordinator: number,
  ): Promise<Application> {
    await servers.createTopic(kind.id);
    const application = new Application(kind, process, servers, await groupAt(servers, coordinator, kind.id));
    application.sendToAll();
    const hasReadAll = (): boolean => {
      servers.signal.throwIfAborted();
      return application.records().every(({ read }) => read !== undefined);
    };
    await eventually(`${kind.id} reads its first records`, hasReadAll, JVM_MS_MAX);
    return application;
  }

  records(): readonly RecordTimes[] {
    this.#process.throwIfEnded();
    return this.#records;
  }

  sendSteadily(): void {
    this.#timer ??= setInterval(() => this.#sendNext(), SEND_INTERVAL_MS).unref();
  }

  sendToAll(): void {
    for (const _ of PARTITIONS) this.#sendNext();
  }

  /** Stops sending, and looks for every acknowledged record in the topic. */
  readBack(): Promise<ReadBack> {
    clearInterval(this.#timer);
    return readBack(this.#servers, this.id, () =>
      this.records().flatMap(({ write }, value) =>
        write === undefined ? [] : `${value % PARTITIONS.length} ${value}`,
      ),
    );
  }

  #sendNext(): void {
    const value = this.#records.push({ sent: performance.now() }) - 1;
    this.#send(value % PARTITIONS.length, value);
  }
}

function groupAt(servers: ThreeServers, coordinator: number, prefix: string): Promise<string> {
  let attempt = 0;
  return servers.until(`broker ${coordinator} coordinates a group`, () =>
    servers.visit(coordinator, async (_, connection) => {
      const key = `${prefix}-${attempt++}`;
      const { errorCode, nodeId } = await connection.send(findCoordinator, 2, { key, coordinatorKeys: [] });
      return errorCode === 0 && nodeId === coordinator && key;
    }),
  );
}
