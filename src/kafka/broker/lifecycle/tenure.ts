import { replaceTextFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { ignoreOperational, isOperational, OperationalError, plainMessage, toError } from "../../../lib/error.ts";
import { isLoopback } from "../../../lib/network/address.ts";
import { orderAgainst, orderText, RETIRE_COMMAND } from "../../../lib/network/replacement-order.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { readTextFile } from "../../log/files/checkpoint.ts";
import { beganEmptyAfter, encodeHolder, readRegisteredHolder, type FirstStart } from "../../znodes/holder.ts";
import { writeOrCreate } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { readOrders } from "../../znodes/replacement-orders.ts";
import type { Step } from "../../znodes/requests.ts";
import { isOutage, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** In each log directory. Apache Kafka ignores it. */
const FIRST_START_FILE = ".first-start";

export interface TenureOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly brokerId: number;
  readonly config: BrokerConfig;
  readonly zookeeper: ZooKeeperSession;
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

  constructor(options: TenureOptions) {
    const { advertisedListeners, interBrokerListenerName } = options.config;
    const advertised = advertisedListeners.find(({ listenerName }) => listenerName === interBrokerListenerName);
    this.#options = options;
    this.#ownHost = (advertised?.host || options.host.hostName).toLowerCase();
  }

  /** Deploy's order holds whether or not the other server is running. */
  async refusalByOrder(): Promise<OperationalError | undefined> {
    const { brokerId, config } = this.#options;
    const hosts = [this.#ownHost, ...[...config.listeners, ...config.advertisedListeners].map(({ host }) => host)];
    const order = orderAgainst((await this.#read(readOrders(hosts))) ?? [], brokerId, hosts);
    if (order === undefined) return undefined;
    return new OperationalError("ERR_BROKER_REPLACED", orderText(order, `broker ${brokerId}`, config.zookeeperConnect));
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
        "has that broker's earlier data. If that server is a mistake, stop it, and start this one again. If it is the " +
        `replacement, retire this one: "${RETIRE_COMMAND}". See docs/operate/failures.md#the-old-server-comes-back`,
    );
  }

  /** Call once the broker has registered, with its epoch. */
  async begin(data: StartingData, epoch: number): Promise<void> {
    const { host, log, brokerId, zookeeper } = this.#options;
    // A loopback address does not tell servers apart.
    if (isLoopback(this.#ownHost)) return;
    const stored = await this.#firstStarts(data);
    const [first = { epoch, wasEmpty: data.isEmpty }] = stored.values();
    const text = `${first.epoch} ${first.wasEmpty ? "empty" : "filled"}\n`;
    try {
      for (const path of data.directories.filter((one) => !stored.has(one)))
        await replaceTextFile(host.disk, path, FIRST_START_FILE, text);
      await zookeeper.run(writeOrCreate(paths.holder(brokerId), encodeHolder({ ...first, host: this.#ownHost })));
    } catch (error) {
      if (!isOperational(error) || isOutage(error)) throw error;
      log.warn("Failed to record which server has this broker id", { reason: plainMessage(toError(error)) });
    }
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
