import type { Timer } from "../../../host/clock.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { ignoreOperational, isOperational, OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import {
  orderAgainst,
  orderText,
  RETIRE_COMMAND,
  type ReplacementOrder,
} from "../../../lib/network/replacement-order.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { readTextFile } from "../../log/files/checkpoint.ts";
import {
  beganEmptyAfter,
  encodeHolder,
  encodeServingHolder,
  readRegisteredHolder,
  readServingHolder,
  type FirstStart,
} from "../../znodes/holder.ts";
import { writeOrCreate } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { readOrders } from "../../znodes/replacement-orders.ts";
import type { Step } from "../../znodes/requests.ts";
import { isOutage, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** In each log directory. Apache Kafka ignores it. */
const FIRST_START_FILE = ".first-start";
/** Every machine has these, so they do not tell servers apart. */
const LOCAL_HOSTS: ReadonlySet<string> = new Set(["localhost", "127.0.0.1", "::1"]);
/** A follower takes records without any change of the metadata. */
const SERVICE_CHECK_MS = 1000;

export interface TenureOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly brokerId: number;
  readonly config: BrokerConfig;
  readonly zookeeper: ZooKeeperSession;
  readonly zookeeperTasks: TaskGroup;
  readonly metadata: Pick<MetadataCache, "watch">;
}

/** The log directories that a broker starts with. */
export interface StartingData {
  readonly directories: readonly string[];
  readonly isEmpty: boolean;
}

/** Keeps a server that was replaced from taking its broker's id back. See docs/internals/replication.md. */
export class Tenure {
  readonly #options: TenureOptions;
  readonly #ownHost: string;
  readonly #machine: string;
  /** Those of all listeners. */
  readonly #hosts: readonly string[];
  /** Of this broker's data, once it is known. */
  #first: FirstStart | undefined;
  #timer: Timer | undefined;
  #unwatch: (() => void) | undefined;
  #isClosed = false;

  constructor(options: TenureOptions) {
    const { listeners, advertisedListeners, interBrokerListenerName } = options.config;
    const advertised = advertisedListeners.find(({ listenerName }) => listenerName === interBrokerListenerName);
    this.#options = options;
    this.#ownHost = (advertised?.host || options.host.hostName).toLowerCase();
    this.#machine = options.host.hostName.toLowerCase();
    this.#hosts = [...new Set([this.#ownHost, ...[...listeners, ...advertisedListeners].map(({ host }) => host)])];
  }

  /** Like `refusal`, before the logs are loaded. `directories` are those that have a meta.properties. */
  async refusalAtStart(directories: readonly string[]): Promise<OperationalError | undefined> {
    [this.#first] = (await this.#firstStarts({ directories, isEmpty: false })).values();
    return this.refusal();
  }

  /** Holds whether or not the other server is running. */
  async refusal(): Promise<OperationalError | undefined> {
    const { brokerId, config } = this.#options;
    const order = await this.#orderAgainst(this.#hosts);
    if (order === undefined) return this.#refusalByService();
    return new OperationalError("ERR_BROKER_REPLACED", orderText(order, `broker ${brokerId}`, config.zookeeperConnect));
  }

  async #orderAgainst(hosts: readonly string[]): Promise<ReplacementOrder | undefined> {
    return orderAgainst((await this.#read(readOrders(hosts))) ?? [], this.#options.brokerId, hosts);
  }

  async #refusalByService(): Promise<OperationalError | undefined> {
    const { brokerId } = this.#options;
    const own = this.#first;
    const other = own && (await this.#read(readServingHolder(brokerId)));
    if (own === undefined || other === undefined || !beganEmptyAfter(other, own)) return undefined;
    // This server has run without its disk, which is now back.
    const isSameServer = other.host === this.#ownHost && other.machine === this.#machine;
    if (isSameServer || (await this.#orderAgainst(other.hosts)) !== undefined) return undefined;
    return new OperationalError(
      "ERR_BROKER_REPLACED",
      `the server at ${other.host} (machine ${other.machine}) began as broker ${brokerId} with empty disks, and has since ` +
        `led or taken records. This one (${this.#ownHost}) has that broker's earlier data. ${this.#advice}`,
    );
  }

  get #advice(): string {
    const { brokerId, config } = this.#options;
    const command = `odradek zk --zookeeper ${shellWord(config.zookeeperConnect)} delete ${paths.served(brokerId)}`;
    return (
      `If that server is a mistake, stop it, run "${command}" if that znode exists, and start this one again. If it is the ` +
      `replacement, retire this one: "${RETIRE_COMMAND}". See docs/operate/servers-and-disks.md#the-old-server-comes-back`
    );
  }

  /** For a broker that starts, once the session that has its id has proved to be alive. */
  async refusalByHolder(data: StartingData): Promise<OperationalError | undefined> {
    const { brokerId } = this.#options;
    const [own] = (await this.#firstStarts(data)).values();
    const holder = own && (await this.#read(readRegisteredHolder(brokerId)));
    if (own === undefined || holder === undefined || !beganEmptyAfter(holder, own)) return undefined;
    return new OperationalError(
      "ERR_BROKER_REPLACED",
      `the server at ${holder.host} runs as broker ${brokerId}. It began with empty disks, and this one (${this.#ownHost}) ` +
        `has that broker's earlier data. ${this.#advice}`,
    );
  }

  /** Call once the broker has registered, with its epoch. */
  async begin(data: StartingData, epoch: number): Promise<void> {
    const { host, brokerId, zookeeper } = this.#options;
    if (LOCAL_HOSTS.has(this.#ownHost)) return;
    const stored = await this.#firstStarts(data);
    const [first = { epoch, wasEmpty: data.isEmpty }] = stored.values();
    this.#first = first;
    const text = `${first.epoch} ${first.wasEmpty ? "empty" : "filled"}\n`;
    try {
      for (const path of data.directories.filter((one) => !stored.has(one)))
        await replaceTextFile(host.disk, path, FIRST_START_FILE, text);
      await zookeeper.run(writeOrCreate(paths.holder(brokerId), encodeHolder({ ...first, host: this.#ownHost })));
    } catch (error) {
      if (!isOperational(error) || isOutage(error)) throw error;
      this.#warnUnrecorded(error);
    }
  }

  /** Call after `begin`. Records in ZooKeeper that this server has led or taken records, as soon as it has. */
  recordService(hasServed: () => boolean): void {
    const { host, brokerId, zookeeper, zookeeperTasks, metadata } = this.#options;
    const first = this.#first;
    if (first === undefined || LOCAL_HOSTS.has(this.#ownHost)) return;
    const data = encodeServingHolder({ ...first, host: this.#ownHost, machine: this.#machine, hosts: this.#hosts });
    const write = async (): Promise<void> => {
      try {
        await zookeeper.run(writeOrCreate(paths.served(brokerId), data));
      } catch (error) {
        if (!isOperational(error)) throw error;
        if (this.#isClosed) return;
        if (isOutage(error)) this.#timer = host.timers.after(SERVICE_CHECK_MS, () => zookeeperTasks.run(write));
        else this.#warnUnrecorded(error);
      }
    };
    const check = (): boolean => {
      this.#timer?.cancel();
      if (!hasServed()) {
        this.#timer = host.timers.after(SERVICE_CHECK_MS, check);
        return false;
      }
      this.#unwatch?.();
      zookeeperTasks.run(write);
      return true;
    };
    this.#unwatch = metadata.watch(check);
    check();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#unwatch?.();
  }

  #warnUnrecorded(error: unknown): void {
    const reason = plainMessage(toError(error));
    this.#options.log.warn("Failed to record which server has this broker id", { reason });
  }

  /** By log directory. A file that has outlived the data, as after `rm -r *`, does not count. */
  async #firstStarts({ directories, isEmpty }: StartingData): Promise<Map<string, FirstStart>> {
    const found = new Map<string, FirstStart>();
    for (const path of isEmpty ? [] : directories) {
      const text = await readTextFile(this.#options.host.disk, `${path}/${FIRST_START_FILE}`).catch(ignoreOperational);
      const match = /^(\d{1,16}) (empty|filled)\n$/.exec(text ?? "");
      if (match !== null) found.set(path, { epoch: Number(match[1]), wasEmpty: match[2] === "empty" });
    }
    return found;
  }

  /** A znode that is malformed or can't be read proves nothing. */
  async #read<T>(step: Step<T>): Promise<T | undefined> {
    try {
      return await this.#options.zookeeper.run(step);
    } catch (error) {
      if (!isOperational(error) || isOutage(error)) throw error;
      return undefined;
    }
  }
}
