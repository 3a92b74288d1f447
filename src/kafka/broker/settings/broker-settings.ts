import type { Logger } from "../../../host/log.ts";
import type { Random } from "../../../host/random.ts";
import { OperationalError, toError } from "../../../lib/error.ts";
import { readBrokerConfig, type BrokerConfig } from "../../config/broker-config.ts";
import {
  acceptDynamic,
  effectiveProperties,
  throttleRates,
  type BrokerLayers,
  type DynamicScope,
  type ThrottleRates,
} from "../../config/dynamic.ts";
import { listenerChangeProblem } from "../../config/listener-changes.ts";
import { decodePasswords, encodePasswords } from "../../config/stored-passwords.ts";
import { decodeConfig, type EntityConfig } from "../../znodes/config.ts";
import { defaultEntity } from "../../znodes/names.ts";
import { changeConfig } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { sendAll, expectCode, getData, ZkCode, type Step } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** A component that has to load something when some configs change. */
export interface SettingsObserver {
  concerns?(name: string): boolean;
  /** Called before a change of such a config is stored. A rejection refuses the change. */
  check?(next: BrokerConfig): Promise<void>;
  /** Called after any change has been applied. */
  changed?(): void;
}

interface FromFile {
  readonly layers: BrokerLayers;
  readonly config: BrokerConfig;
}

/** In Kafka 2.7.1 transactional.id.expiration.ms also applies to producers, so a file may set it for their sake. */
function withProducerExpiry({ layers, config }: FromFile): FromFile {
  const key = "producer.id.expiration.ms";
  const given = layers.static.get("transactional.id.expiration.ms");
  const isLonger = config.transactionalIdExpirationMs > config.producerIdExpirationMs;
  if (given === undefined || layers.static.has(key) || !isLonger) return { layers, config };
  return {
    layers: { ...layers, static: new Map(layers.static).set(key, { ...given, key }) },
    config: { ...config, producerIdExpirationMs: config.transactionalIdExpirationMs },
  };
}

/**
 * This broker's current config: server.properties, overridden by the cluster default and then the per-broker config in
 * ZooKeeper. Components read `config` on each use where they can. Source: kafka/server/DynamicBrokerConfig.scala.
 */
export class BrokerSettings {
  readonly #brokerId: number;
  readonly #log: Logger;
  readonly #random: Random;
  readonly #observers: SettingsObserver[] = [];
  #layers: BrokerLayers;
  #config: BrokerConfig;
  #rates: ThrottleRates;
  /** The first load comes before the listeners open, so it may change anything about them. */
  #isLoaded = false;

  constructor(brokerId: number, fromFile: FromFile, log: Logger, random: Random) {
    const { layers, config } = withProducerExpiry(fromFile);
    this.#random = random;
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
    this.#isLoaded = true;
    if (decodePasswords(found[1] ?? new Map(), this.#config).outdated.size > 0) await this.#encodeAgain(zookeeper);
  }

  /** Replaces password.encoder.old.secret with the current secret in this broker's znode. */
  async #encodeAgain(zookeeper: ZooKeeperSession): Promise<void> {
    if (this.#config.passwordEncoderSecret === undefined) return;
    await zookeeper.run(
      changeConfig({ type: "brokers", name: String(this.#brokerId) }, (current) => {
        const { outdated } = decodePasswords(current(), this.#config);
        return new Map([...current(), ...this.encoded(outdated)]);
      }),
    );
    this.#log.info("Encrypted the stored passwords with password.encoder.secret");
  }

  /** The content of a znode for these configs. Throws ERR_CONFIG if a password among them can't be encrypted. */
  encoded(settings: EntityConfig): EntityConfig {
    return encodePasswords(settings, this.#config, this.#random);
  }

  observe(observer: SettingsObserver): void {
    this.#observers.push(observer);
  }

  /**
   * The observers' check of a change to this broker's own configs, or undefined if it concerns none of them. Setting a
   * config to the value that it has is Kafka's way to reload a store, so that counts as a change of all of them.
   */
  checkOf(before: EntityConfig, after: EntityConfig): (() => Promise<void>) | undefined {
    const all = [...before.keys(), ...after.keys()];
    const changed = all.filter((name) => before.get(name) !== after.get(name));
    const names = changed.length > 0 ? changed : all;
    const observers = this.#observers.filter((observer) => names.some((name) => observer.concerns?.(name)));
    if (observers.length === 0) return undefined;
    return async () => {
      const properties = effectiveProperties({ ...this.#layers, perBroker: after });
      const { config } = readBrokerConfig(properties, "the broker's configuration");
      for (const observer of observers) await observer.check?.(config);
    };
  }

  /** The scope of a znode under /config/brokers, or undefined if it belongs to another broker. */
  scopeOf(name: string): DynamicScope | undefined {
    if (name === defaultEntity) return "cluster default";
    return name === String(this.#brokerId) ? "broker" : undefined;
  }

  /**
   * Applies the content of a znode under /config/brokers. Invalid keys are logged and skipped. If the keys conflict
   * with each other, or need a restart, none is applied.
   */
  apply(name: string, stored: EntityConfig): void {
    const scope = this.scopeOf(name);
    if (scope === undefined) return;
    const { settings, unreadable } = decodePasswords(stored, this.#config);
    const { accepted, ignored } = acceptDynamic(settings, scope);
    const undecoded = unreadable.map((key) => `${key} can't be decrypted: check password.encoder.secret`);
    for (const problem of [...undecoded, ...ignored])
      this.#log.warn("Ignoring invalid dynamic broker config", { path: paths.config("brokers", name), problem });
    const before = scope === "broker" ? this.#layers.perBroker : this.#layers.clusterDefault;
    if (accepted.size === 0 && before.size === 0) return;
    const layers =
      scope === "broker" ? { ...this.#layers, perBroker: accepted } : { ...this.#layers, clusterDefault: accepted };
    try {
      const { config } = readBrokerConfig(effectiveProperties(layers), "the broker's configuration");
      const problem = this.#isLoaded ? listenerChangeProblem(this.#config, config) : undefined;
      if (problem !== undefined) throw new OperationalError("ERR_CONFIG", problem);
      this.#config = config;
      this.#layers = layers;
      this.#rates = throttleRates(layers);
      for (const observer of this.#observers) observer.changed?.();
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
