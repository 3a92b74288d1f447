import { isDeepStrictEqual } from "node:util";
import type { Timer } from "../../../host/clock.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { OperationalError, toError } from "../../../lib/error.ts";
import { Slots } from "../../../lib/async/slots.ts";
import type { BrokerConfig } from "../../config/broker-config.ts";
import type { Server } from "../../network/server.ts";
import { formatEndpoint, type Endpoint } from "../../protocol/endpoint.ts";
import type { BrokerSasl } from "../security/listener-sasl.ts";
import type { BrokerTls } from "../security/listener-tls.ts";
import type { BrokerSettings } from "../settings/broker-settings.ts";

const RETRY_MS = 5000;

export interface BoundListener {
  readonly endpoint: Endpoint;
  readonly server: Server;
}

export interface ListenerSetOptions {
  readonly host: Host;
  readonly log: Logger;
  readonly settings: BrokerSettings;
  readonly tls: BrokerTls;
  readonly sasl: BrokerSasl;
  /** Called once the listener's TLS and SASL are loaded. */
  createServer(endpoint: Endpoint): Server;
}

/** A broker's open listeners, which follow its config. Source: DynamicListenerConfig in DynamicBrokerConfig.scala. */
export class ListenerSet {
  readonly #options: ListenerSetOptions;
  /** Checks and changes take turns, so that a check never holds a port that a change is about to bind. */
  readonly #turns = new Slots(1);
  readonly #failing: Condition;
  #bound: readonly BoundListener[] = [];
  #retry: Timer | undefined;
  #isClosed = false;

  constructor(options: ListenerSetOptions) {
    this.#options = options;
    this.#failing = new Condition(options.host, options.log);
  }

  get bound(): readonly BoundListener[] {
    return this.#bound;
  }

  /** Binds the listeners at startup. Requests are not read until `start`. Rejects with ERR_LISTENER. */
  async bind(): Promise<void> {
    for (const endpoint of this.#options.settings.config.listeners) await this.#bind(endpoint, true);
  }

  /** Starts serving requests and following the config. `onUpdated` is called after each attempt to apply it. */
  start(onUpdated: () => void): void {
    const { host, settings } = this.#options;
    for (const { server } of this.#bound) server.process();
    const update = async (): Promise<void> => {
      if (this.#isClosed) return;
      this.#retry?.cancel();
      if (!(await this.#update(settings.config))) this.#retry = host.timers.after(RETRY_MS, changed);
      onUpdated();
    };
    const changed = (): void => void this.#turns.run(update).catch((error: unknown) => host.fail(toError(error)));
    settings.observe({
      concerns: (name) => /^listener(s$|\.security\.)|(^|\.)sasl\./.test(name),
      check: (next) => this.#turns.run(() => this.#check(next)),
      changed,
    });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#turns.run(async () => {
      this.#retry?.cancel();
      this.#failing.close();
      for (const { server } of this.#bound) await server.close();
    });
  }

  /** Tries the SASL configs and the ports. `BrokerTls` checks the stores. */
  async #check(next: BrokerConfig): Promise<void> {
    const { host, sasl } = this.#options;
    for (const endpoint of next.listeners) {
      await sasl.check(next, endpoint);
      if (this.#isBound(endpoint)) continue;
      // A port that a closing listener holds will be free in time, so only the address is tried.
      const holder = this.#bound.find(({ server }) => server.port === endpoint.port);
      const port = holder === undefined || isListed(holder.endpoint, next) ? endpoint.port : 0;
      const trial = await host.net
        .listen({ host: endpoint.host === "" ? undefined : endpoint.host, port }, (connection) => connection.destroy())
        .catch((error: unknown) => Promise.reject(bindError(endpoint, error)));
      await trial.close();
    }
  }

  /** Returns false if a listener failed. That takes a config that was not checked, or a port taken since the check. */
  async #update(config: BrokerConfig): Promise<boolean> {
    for (const listener of this.#bound) if (!isListed(listener.endpoint, config)) await this.#remove(listener);
    const failures: string[] = [];
    for (const endpoint of config.listeners) {
      try {
        await this.#options.sasl.load(config, endpoint);
        if (!this.#isBound(endpoint)) await this.#add(endpoint);
      } catch (error) {
        if (!(error instanceof OperationalError)) throw error;
        if (!this.#isBound(endpoint)) this.#unload(endpoint);
        failures.push(error.message);
      }
    }
    if (failures.length === 0) this.#failing.end("Applied the config of all listeners");
    else
      this.#failing.holds(() => ({
        message: "Failed to apply the config of a listener; retrying",
        reason: failures.join("; "),
        action: "Remove the cause, or correct this broker's configs with kafka-configs.sh",
      }));
    return failures.length === 0;
  }

  async #add(endpoint: Endpoint): Promise<void> {
    await this.#options.tls.add(endpoint);
    const server = await this.#bind(endpoint, false);
    server.process();
    this.#options.log.info("Added listener", { listener: formatEndpoint({ ...endpoint, port: server.port }) });
  }

  async #remove(listener: BoundListener): Promise<void> {
    const { endpoint, server } = listener;
    const fields = {
      listener: formatEndpoint({ ...endpoint, port: server.port }),
      connections: server.connectionCount,
    };
    this.#bound = this.#bound.filter((other) => other !== listener);
    await server.close();
    this.#unload(endpoint);
    this.#options.log.info("Removed listener", fields);
  }

  #unload({ listenerName }: Endpoint): void {
    this.#options.tls.remove(listenerName);
    this.#options.sasl.remove(listenerName);
  }

  async #bind(endpoint: Endpoint, waitsForAddress: boolean): Promise<Server> {
    const server = this.#options.createServer(endpoint);
    await server.bind({ waitsForAddress }).catch((error: unknown) => Promise.reject(bindError(endpoint, error)));
    this.#bound = [...this.#bound, { endpoint, server }];
    return server;
  }

  #isBound(wanted: Endpoint): boolean {
    return this.#bound.some(({ endpoint }) => isDeepStrictEqual(endpoint, wanted));
  }
}

function isListed(endpoint: Endpoint, { listeners }: BrokerConfig): boolean {
  return listeners.some((listed) => isDeepStrictEqual(listed, endpoint));
}

function bindError({ listenerName, host, port }: Endpoint, error: unknown): OperationalError {
  const cause = toError(error);
  return new OperationalError(
    "ERR_LISTENER",
    `listener ${listenerName} failed to bind ${formatAddress({ host, port })}: ${cause.message}. ` +
      "Check listeners, and whether another process uses the port",
    { cause },
  );
}
