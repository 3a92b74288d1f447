import { readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { partitionOffsets, type OffsetSpec } from "../../src/kafka/client/partition-offsets.ts";
import { must } from "../../src/lib/assert.ts";
import { ownClient } from "../../test/support/clusters/own-client.ts";
import type { ServerProcess } from "../../test/support/harness/processes.ts";
import { BrokerDisk } from "../../test/support/large/broker-disk.ts";
import { Cgroups } from "../../test/support/large/cgroups.ts";
import { forge, plant, type ForgedLog, type Shape } from "../../test/support/large/forge.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { dropDirectoryFromCache } from "../page-cache.ts";
import { createPartitionsEverywhere, retried } from "../topics.ts";

export const TOPIC = "large";
export const MIB = 2 ** 20;
/** The chart's limit. */
export const MEMORY_BYTES = 1024 * MIB;
export const STEP_MS_MAX = 1_800_000;
/** Kafka's usual heap alone would fill the limit. */
const MEMORY_SETTINGS = ["ODRADEK_MEMORY=1g", "_JAVA_OPTIONS=-Xms64m -Xmx512m"];

/** The servers of one row. Each broker runs within MEMORY_BYTES. */
export class LargeCluster {
  readonly servers: Contestant;
  readonly client: KafkaClient;
  readonly ids: readonly number[];
  readonly #cgroups = new Map<number, Cgroups>();
  readonly #disks: BrokerDisk[] = [];
  #discarded: Promise<void> | undefined;

  constructor(servers: Contestant) {
    this.servers = servers;
    this.client = ownClient(servers.bootstrap, "bench", STEP_MS_MAX);
    this.ids = servers.logDirs.map((_, index) => index + 1);
  }

  /** With `diskBytesPerSecond`, each broker gets a disk of its own. */
  async start(diskBytesPerSecond?: number): Promise<void> {
    for (const id of this.ids) {
      const cgroups = new Cgroups();
      this.#cgroups.set(id, cgroups);
      cgroups.limitMemory(MEMORY_BYTES);
      if (diskBytesPerSecond === undefined) continue;
      const disk = new BrokerDisk(this.logDir(id));
      this.#disks.push(disk);
      cgroups.throttle(await disk.attach(), diskBytesPerSecond);
    }
    for (const id of this.ids) this.startBroker(id);
    this.servers.launch();
    await this.servers.serving();
  }

  startBroker(id: number): void {
    const { prefix } = must(this.#cgroups.get(id), `the cgroups of broker ${id}`);
    this.servers.startNode(this.servers.brokerProcess(id), [...prefix, "env", ...MEMORY_SETTINGS]);
  }

  broker(id: number): ServerProcess {
    return this.servers.node(this.servers.brokerProcess(id));
  }

  pid(id: number): number {
    return must(this.broker(id).child.pid, `the process of broker ${id}`);
  }

  address(id: number): string {
    return must(this.servers.bootstrap.split(",")[id - 1], `the address of broker ${id}`);
  }

  logDir(id: number): string {
    return must(this.servers.logDirs[id - 1], `the log directory of broker ${id}`);
  }

  /** A path that is removed with the cluster. */
  scratch(name: string): string {
    return join(dirname(this.logDir(1)), name);
  }

  /** The memory that the kernel cannot take back. */
  ownMib(id: number): number {
    return counter(this.pid(id), "status", "RssAnon") / 1024;
  }

  /** Creates TOPIC with a copy of one forged log for each replica, none of it cached. Leaves these brokers stopped. */
  async plant(partitions: number, shape: Shape, replicas = [1]): Promise<ForgedLog> {
    const assignment = Array.from({ length: partitions }, () => replicas);
    const options = { assignment, replicationFactor: replicas.length };
    await createPartitionsEverywhere(this.servers, TOPIC, partitions, options);
    await retried(() => this.expectOffsets(partitions, "latest", 0));
    for (const id of replicas.toReversed()) await this.broker(id).stop();
    const model = this.scratch("model");
    const log = await forge(model, shape);
    for (const directory of replicas.map((id) => this.logDir(id))) {
      await plant(log, directory, TOPIC, partitions);
      await dropDirectoryFromCache(directory);
    }
    rmSync(model, { recursive: true });
    return log;
  }

  /** Starts broker 1 after `plant`, and resolves when it serves every partition. */
  async serve(partitions: number, { endOffset }: ForgedLog): Promise<void> {
    this.startBroker(1);
    await retried(() => this.expectOffsets(partitions, "latest", endOffset));
  }

  async expectOffsets(partitions: number, at: OffsetSpec, expected: number): Promise<void> {
    const queries = Array.from({ length: partitions }, (_, partition) => ({ topic: TOPIC, partition, at }));
    const wrong = (await partitionOffsets(this.client, queries)).find(({ offset }) => offset !== expected);
    if (wrong !== undefined)
      throw new Error(`Partition ${wrong.partition} has offset ${wrong.offset}, not ${expected} (error ${wrong.code})`);
  }

  discard(): Promise<void> {
    return (this.#discarded ??= this.#discard());
  }

  async #discard(): Promise<void> {
    await Promise.all([this.client.close(), this.servers.kill()]);
    for (const cgroups of this.#cgroups.values()) cgroups.remove();
    for (const disk of this.#disks) {
      await retried(() => disk.sync());
      await disk.unmount();
    }
    await this.servers.discard();
  }
}

export function counter(pid: number, file: "io" | "status", key: string): number {
  const found = new RegExp(`^${key}:\\s+(\\d+)`, "m").exec(readFileSync(`/proc/${pid}/${file}`, "utf8"));
  return Number(must(found?.[1], `${key} of process ${pid}`));
}
