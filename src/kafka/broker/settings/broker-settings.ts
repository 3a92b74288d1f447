import type { Logger } from "../../../host/log.ts";
import { toError } from "../../../lib/error.ts";
import { readBrokerConfig, type BrokerConfig } from "../../config/broker-config.ts";
import {
  acceptDynamic,
  effectiveProperties,
  throttleRates,
  type BrokerLayers,
  type DynamicScope,
  type ThrottleRates,
} from "../../config/dynamic.ts";
import { decodeConfig, type EntityConfig } from "../../znodes/config.ts";
import { defaultEntity } from "../../znodes/names.ts";
import { paths } from "../../znodes/paths.ts";
import { sendAll, expectCode, getData, ZkCode, type Step } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/**
 * This broker's current config: server.properties, overridden by the cluster default and then the per-broker config in
 * ZooKeeper. Components read `config` on each use where they can. Source: kafka/server/DynamicBrokerConfig.scala.
 */
export class BrokerSettings {
  readonly #brokerId: number;
  readonly #log: Logger;
  #layers: BrokerLayers;
  #config: BrokerConfig;
  #rates: ThrottleRates;

  constructor(
    brokerId: number,
    { layers, config }: { readonly layers: BrokerLayers; readonly config: BrokerConfig },
    log: Logger,
  ) {
    this.#brokerId = brokerId;
    this.#log = log;
    this.#layers = layers;
    this.#config = config;
    this.#rates = throttleRates(layers);
  }

  get rates(): ThrottleRates {
    return this.#rates;
  }

  get layers(): BrokerLayers {
    return this.#layers;
  }

  get config(): BrokerConfig {
    return this.#config;
  }

  /** Reads and applies the cluster default and the per-broker config. */
  async load(zookeeper: ZooKeeperSession): Promise<void> {
    const names = [defaultEntity, String(this.#brokerId)];
    const found = await zookeeper.run(readEntities(names));
    for (const [index, name] of names.entries()) this.apply(name, found[index] ?? new Map());
  }

  /** The scope of a znode under /config/brokers, or undefined if it belongs to another broker. */
  scopeOf(name: string): DynamicScope | undefined {
    if (name === defaultEntity) return "cluster default";
    return name === String(this.#brokerId) ? "broker" : undefined;
  }

  /**
   * Applies the content of a znode under /config/brokers. Invalid keys are logged and skipped. If the keys conflict
   * with each other, none is applied.
   */
  apply(name: string, settings: EntityConfig): void {
    const scope = this.scopeOf(name);
    if (scope === undefined) return;
    const { accepted, ignored } = acceptDynamic(settings, scope);
    for (const problem of ignored)
      this.#log.warn("Ignoring invalid dynamic broker config", { path: paths.config("brokers", name), problem });
    const before = scope === "broker" ? this.#layers.perBroker : this.#layers.clusterDefault;
    if (accepted.size === 0 && before.size === 0) return;
    const layers =
      scope === "broker" ? { ...this.#layers, perBroker: accepted } : { ...this.#layers, clusterDefault: accepted };
    try {
      this.#config = readBrokerConfig(effectiveProperties(layers), "the broker's configuration").config;
      this.#layers = layers;
      this.#rates = throttleRates(layers);
    } catch (error) {
      this.#log.error("Failed to apply dynamic broker config", {
        path: paths.config("brokers", name),
        error: toError(error),
      });
    }
  }
}

function* readEntities(names: readonly string[]): Step<EntityConfig[]> {
  const reads = names.map((name) => getData(paths.config("brokers", name)));
  const replies = yield* sendAll(reads);
  return replies.map((reply, index) => {
    const [name, request] = [names[index] ?? "", reads[index]];
    if (request !== undefined) expectCode(request, reply, ZkCode.NO_NODE);
    return decodeConfig(paths.config("brokers", name), reply.data);
  });
}
