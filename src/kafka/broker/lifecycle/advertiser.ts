import { isDeepStrictEqual } from "node:util";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { isOperational, OperationalError, toError } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import { formatEndpoint, type Endpoint } from "../../protocol/endpoint.ts";
import type { BrokerRegistration } from "../../znodes/broker.ts";
import { isOutage, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";
import { checkAdvertised, connectFailure } from "./advertised-check.ts";
import type { ListenerSet } from "./listener-set.ts";
import { checkEndpointsUnused, updateRegistration } from "./registration.ts";

export interface AdvertiserOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly zookeeperTasks: TaskGroup;
  readonly settings: BrokerSettings;
}

/** Keeps the endpoints in the broker's registration equal to the advertised addresses of its open listeners. */
export class Advertiser {
  readonly #options: AdvertiserOptions;
  readonly #listeners: Pick<ListenerSet, "bound">;
  #registration: BrokerRegistration;
  #hasChanged = false;
  #endCheck: (() => void) | undefined;
  #isClosed = false;

  constructor(options: AdvertiserOptions, listeners: Pick<ListenerSet, "bound">) {
    const { config } = options.settings;
    this.#options = options;
    this.#listeners = listeners;
    this.#registration = {
      id: options.brokerId,
      endpoints: this.#openEndpoints(),
      rack: config.brokerRack ?? null,
      jmxPort: -1,
      features: new Map(),
      takesDeletionOrders: true,
    };
  }

  get registration(): BrokerRegistration {
    return this.#registration;
  }

  /** Call once the broker serves requests. */
  start(): void {
    this.#options.settings.observe({
      concerns: (name) => /^(advertised\.)?listeners$/.test(name),
      check: (next) => this.#check(next),
    });
    this.#checkReachable();
  }

  /** Call when the config or the open listeners may have changed. */
  update(): void {
    const endpoints = this.#openEndpoints();
    if (this.#isClosed || isDeepStrictEqual(endpoints, this.#registration.endpoints)) return;
    this.#registration = { ...this.#registration, endpoints };
    this.#hasChanged = true;
    this.#options.log.info("Advertised listeners changed", { advertised: endpoints.map(formatEndpoint).join(", ") });
    this.publish();
    this.#checkReachable();
  }

  /** Call after every registration, which may have been under way during a change. */
  publish(): void {
    const { host, log, zookeeper, zookeeperTasks } = this.#options;
    if (!this.#hasChanged || this.#isClosed) return;
    zookeeperTasks.run(async () => {
      try {
        await zookeeper.run(updateRegistration(() => this.#registration, zookeeper.sessionId, host.clock.wallMs()));
      } catch (error) {
        if (!isOperational(error)) throw error;
        if (!isOutage(error)) log.error("Failed to update the broker's registration", { error: toError(error) });
      }
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#endCheck?.();
  }

  /** Refuses an address that another broker has, or that would cut this broker off from the cluster. */
  async #check(next: BrokerConfig): Promise<void> {
    const { host, zookeeper } = this.#options;
    const endpoints = next.advertisedListeners
      .map((endpoint) => this.#resolved(endpoint))
      .filter((endpoint) => !this.#registration.endpoints.some((known) => isDeepStrictEqual(known, endpoint)))
      .filter(({ port }) => port !== 0);
    await zookeeper.run(checkEndpointsUnused({ ...this.#registration, endpoints }));
    const moved = endpoints.find(({ listenerName }) => listenerName === next.interBrokerListenerName);
    const failure = moved && (await connectFailure(host, moved));
    if (moved === undefined || failure === undefined) return;
    throw new OperationalError(
      "ERR_LISTENER",
      `the broker can't reach ${formatEndpoint(moved)}: ${failure}. ` +
        "Advertise the inter-broker listener at an address that every broker can reach",
    );
  }

  #openEndpoints(): Endpoint[] {
    const open = new Set(this.#listeners.bound.map(({ endpoint }) => endpoint.listenerName));
    return this.#options.settings.config.advertisedListeners
      .filter(({ listenerName }) => open.has(listenerName))
      .map((endpoint) => this.#resolved(endpoint));
  }

  /** Port 0 stays 0 while the listener is not open. */
  #resolved({ listenerName, host, port, securityProtocol }: Endpoint): Endpoint {
    const bound = this.#listeners.bound.find(({ endpoint }) => endpoint.listenerName === listenerName);
    return {
      listenerName,
      host: host === "" ? this.#options.host.hostName : host,
      port: port === 0 ? (bound?.server.port ?? 0) : port,
      securityProtocol,
    };
  }

  #checkReachable(): void {
    const { host, log, settings } = this.#options;
    this.#endCheck?.();
    this.#endCheck = checkAdvertised(host, log, {
      advertised: this.#registration.endpoints,
      bound: this.#listeners.bound.map(({ endpoint, server }) => ({ ...endpoint, port: server.port })),
      interBrokerListener: settings.config.interBrokerListenerName,
    });
  }
}
