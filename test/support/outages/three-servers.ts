import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { QUORUM_REQUEST, quorumOf } from "../../../src/admin/health/quorum.ts";
import { realHost } from "../../../src/host/real/host.ts";
import { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { ClusterAdmin, outcomeText } from "../../../src/kafka/client/admin/cluster-admin.ts";
import type { ClusterMetadata, KafkaClient } from "../../../src/kafka/client/kafka-client.ts";
import { describeQuorum } from "../../../src/kafka/protocol/messages/kraft-admin.ts";
import { metadata } from "../../../src/kafka/protocol/messages/metadata.ts";
import { must } from "../../../src/lib/assert.ts";
import { ignoreOperational } from "../../../src/lib/error.ts";
import { fourLetterWord } from "../../../src/zookeeper/client/four-letter-word.ts";
import { ServerNetwork } from "../../nemesis/server-network.ts";
import { JVM_MS_MAX } from "../apache/newest-kafka.ts";
import { ownClient } from "../clusters/own-client.ts";
import { eventually, run, temporaryDirectory } from "../harness/processes.ts";
import { install, PORTS, type Engine, type Server } from "./engines.ts";
import { FaultyDisk } from "./faulty-disk.ts";
import { Service } from "./service.ts";

export const SERVERS = [1, 2, 3] as const;
export const TOPIC = "outage";
/** Every order of the brokers, so that a failed leader's partitions go to both others. */
const ASSIGNMENT = ["123", "231", "312", "132", "213", "321"].map((order) => Array.from(order, Number));
export const PARTITIONS: readonly number[] = [...ASSIGNMENT.keys()];
export const REQUEST_MS_MAX = 2000;
/** The newest that Kafka 2.7.1 serves. */
const METADATA_VERSION = 9;

export interface Roles {
  /** Also leads ZooKeeper or the KRaft quorum. */
  readonly controller: number;
  /** The two servers that only lead partitions. */
  readonly plain: number;
  readonly other: number;
}

interface StartOptions {
  readonly logs?: string | undefined;
  readonly signal?: AbortSignal;
  readonly settings?: Server["settings"];
  /** Between any two servers, until `heal`. */
  readonly roundTripMs?: number;
}

const host = realHost({ logLevel: "silent" });

/** Three servers, each with its own network namespace and file system. Any process on this machine can reach them. */
export class ThreeServers {
  readonly engine: Engine;
  readonly network: ServerNetwork;
  readonly client: KafkaClient;
  readonly #directory = temporaryDirectory();
  readonly #disks = SERVERS.map((id) => new FaultyDisk(join(this.#directory.path, `server-${id}`)));
  readonly #brokers = new Map<number, Service>();
  readonly #members = new Map<number, Service>();
  readonly #removed = new AbortController();
  /** Aborted by `remove`, and by the signal given to `start`. */
  readonly signal: AbortSignal;

  private constructor(engine: Engine, network: ServerNetwork, signal: AbortSignal | undefined) {
    this.engine = engine;
    this.network = network;
    this.client = ownClient(this.bootstrap);
    this.signal = AbortSignal.any([this.#removed.signal, ...(signal === undefined ? [] : [signal])]);
  }

  static async unavailableReason(): Promise<string | undefined> {
    if (!existsSync("/dev/loop-control")) return "there are no loop devices";
    const { code } = await run("sh", ["-c", "command -v nft && command -v mkfs.ext4"]);
    return (await ServerNetwork.unavailableReason()) ?? (code === 0 ? undefined : "install nftables and e2fsprogs");
  }

  /** Resolves when TOPIC is in sync. The processes' output goes to the directory `logs`, which `remove` leaves. */
  static async start(
    engine: Engine,
    { logs, signal, settings = {}, roundTripMs }: StartOptions = {},
  ): Promise<ThreeServers> {
    signal?.throwIfAborted();
    const servers = new ThreeServers(engine, await ServerNetwork.create(SERVERS.length), signal);
    try {
      await servers.#install(logs ?? servers.#directory.path, settings);
      // Before any connection opens: BBR would pace it by the short round trip that it first measured.
      if (roundTripMs !== undefined) for (const id of SERVERS) await servers.network.delay(id, roundTripMs / 2);
      await servers.#boot();
      return servers;
    } catch (error) {
      await servers.remove();
      throw error;
    }
  }

  get bootstrap(): string {
    return this.network.addresses.map((address) => `${address}:${PORTS.broker}`).join();
  }

  get zookeeperConnect(): string {
    return this.network.addresses.map((address) => `${address}:${PORTS.member}`).join();
  }

  disk(id: number): FaultyDisk {
    return must(this.#disks[id - 1], "the server");
  }

  broker(id: number): Service {
    return must(this.#brokers.get(id), "the server");
  }

  /** The member, if the engine has one, and the broker. */
  services(id: number): Service[] {
    return [this.#members.get(id) ?? [], this.broker(id)].flat();
  }

  /** Opens a new connection to a broker and requests TOPIC's metadata. Undefined if the broker fails to respond. */
  async visit<T>(
    id: number,
    use: (view: ClusterMetadata, connection: BrokerConnection) => T | Promise<T>,
  ): Promise<T | undefined> {
    if (this.signal.aborted) return undefined;
    let connection: BrokerConnection | undefined;
    try {
      connection = await BrokerConnection.connect(host, {
        host: must(this.network.addresses[id - 1], "the server"),
        port: PORTS.broker,
        clientId: "probe",
        connectTimeoutMs: REQUEST_MS_MAX,
        requestTimeoutMs: REQUEST_MS_MAX,
      });
      const view = await connection.send(metadata, METADATA_VERSION, {
        topics: [{ name: TOPIC }],
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      });
      return await use(view, connection);
    } catch (error) {
      return ignoreOperational(error);
    } finally {
      connection?.close();
    }
  }

  async createTopic(name: string): Promise<void> {
    const configs = new Map([["min.insync.replicas", "2"]]);
    const outcome = await new ClusterAdmin(this.client).createTopic({ name, assignment: ASSIGNMENT, configs });
    if (outcome.code !== 0) throw new Error(`Failed to create topic ${name}: ${outcomeText(outcome)}`);
  }

  async inSync(): Promise<void> {
    await this.#untilAllReport(
      "full ISRs",
      ({ topics }) =>
        topics[0]?.partitions.filter(({ isrNodes }) => isrNodes.length === SERVERS.length).length === PARTITIONS.length,
    );
  }

  /** Throws if a failover has already changed what `start` arranged, since a fault would then hit other roles. */
  async roles(): Promise<Roles> {
    const controller = await this.quorumLeader();
    const { controllerId, topics } = await this.client.metadata([TOPIC]);
    // KRaft tells clients a random broker as the controller.
    const hasMoved = this.engine !== "kraft" && controllerId !== controller;
    if (hasMoved || new Set(topics[0]?.partitions.map(({ leaderId }) => leaderId)).size !== SERVERS.length)
      throw new Error("The controller or a leader has moved before the fault; is the machine overloaded?");
    return { controller, plain: (controller % 3) + 1, other: ((controller + 1) % 3) + 1 };
  }

  quorumLeader(): Promise<number> {
    return this.until("the quorum has a leader", async () => {
      if (this.engine === "kraft")
        return this.visit(
          1,
          async (_, connection) => quorumOf(await connection.send(describeQuorum, 2, QUORUM_REQUEST))?.leaderId,
        );
      const states = await Promise.all(
        this.network.addresses.map((address) =>
          fourLetterWord(host, { host: address, port: PORTS.member }, "srvr", REQUEST_MS_MAX).catch(ignoreOperational),
        ),
      );
      return SERVERS.find((id) => states[id - 1]?.includes("Mode: leader"));
    });
  }

  /** Ends the faults of disks and the network. Killed processes stay down until `startAll`. */
  async heal(): Promise<void> {
    for (const disk of this.#disks) await disk.heal();
    await this.network.heal();
  }

  startAll(): void {
    for (const id of SERVERS) for (const service of this.services(id)) service.start();
  }

  async remove(): Promise<void> {
    this.#removed.abort();
    const killed = [...this.#brokers.values(), ...this.#members.values()].map((service) => service.kill());
    await Promise.all([this.heal(), this.client.close(), ...killed]);
    await this.network.remove();
    await Promise.all(this.#disks.map((disk) => disk.remove()));
    this.#directory.remove();
  }

  async #install(logs: string, settings: Server["settings"]): Promise<void> {
    mkdirSync(logs, { recursive: true });
    for (const id of SERVERS) {
      await this.disk(id).create();
      const { member, broker } = await install(this.engine, {
        id,
        addresses: this.network.addresses,
        root: this.disk(id).path,
        settings,
      });
      const service = (name: string, command: readonly string[]): Service =>
        new Service([...this.network.on(id), ...command], join(logs, `${name}-${id}.log`));
      this.#brokers.set(id, service("broker", broker));
      if (member !== undefined) this.#members.set(id, service("member", member));
    }
  }

  async #boot(): Promise<void> {
    if (this.engine !== "kraft") {
      for (const member of this.#members.values()) member.start();
      const first = await this.quorumLeader();
      this.broker(first).start();
      await this.until("the first broker is the controller", () =>
        this.visit(first, ({ controllerId }) => controllerId === first),
      );
    }
    this.startAll();
    await this.#untilAllReport("three brokers", ({ brokers }) => brokers.length === SERVERS.length);
    await this.createTopic(TOPIC);
    await this.inSync();
  }

  async #untilAllReport(what: string, holds: (view: ClusterMetadata) => boolean): Promise<void> {
    for (const id of SERVERS) await this.until(`broker ${id} reports ${what}`, () => this.visit(id, holds));
  }

  /** Like `eventually`, but fails early if a process keeps failing. */
  until<T>(what: string, condition: () => Promise<T | false | undefined>): Promise<T> {
    return eventually(
      what,
      async () => {
        await sleep(100, undefined, { signal: this.signal });
        for (const id of SERVERS) for (const service of this.services(id)) service.throwIfFailing();
        return condition();
      },
      JVM_MS_MAX,
    );
  }
}
