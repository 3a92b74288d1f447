import type { Decoded, Input } from "../../codec/schema.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { Sleeper } from "../../host/wait.ts";
import { isOperational, OperationalError, toError } from "../../lib/error.ts";
import type { Api } from "../protocol/api.ts";
import type { BrokerLink } from "./broker-link.ts";

const RETRY_MS = 100;

/** A broker's inter-broker listener. */
export interface BrokerEndpoint {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

type Link = Pick<BrokerLink, "send" | "close">;

export interface ControllerLinkOptions {
  readonly host: Pick<Host, "clock" | "timers" | "log">;
  /** The controller according to this broker's metadata. */
  endpoint(): BrokerEndpoint | undefined;
  open(endpoint: BrokerEndpoint): Link;
}

/**
 * Sends requests from a broker to the current controller, one at a time and in order. Each is retried until the active
 * controller responds. Source: kafka/server/BrokerToControllerChannelManagerImpl.scala; in addition, this stops using a
 * broker as soon as the controller is known to have moved.
 */
export class ControllerLink {
  readonly #options: ControllerLinkOptions;
  readonly #unreachable: Condition;
  #last: Promise<unknown> = Promise.resolve();
  #open: { readonly endpoint: BrokerEndpoint; readonly link: Link } | undefined;
  #closed = false;
  readonly #retry: Sleeper;

  constructor(options: ControllerLinkOptions) {
    this.#options = options;
    this.#retry = new Sleeper(options.host.timers);
    this.#unreachable = new Condition(options.host, options.host.log.child("to controller"));
  }

  /**
   * `isNotController` detects a response from a former controller. Rejects (ECONNABORTED) only if the link is closed.
   */
  send<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
    isNotController: (response: Decoded<A["response"]>) => boolean,
  ): Promise<Decoded<A["response"]>> {
    const result = this.#last.then(() => this.#exchange(api, version, request, isNotController));
    this.#last = result.catch(() => undefined);
    return result;
  }

  /** Rejects the request in flight and all queued requests. */
  close(): void {
    this.#closed = true;
    this.#unreachable.close();
    this.#open?.link.close();
    this.#retry.close();
  }

  async #exchange<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
    isNotController: (response: Decoded<A["response"]>) => boolean,
  ): Promise<Decoded<A["response"]>> {
    for (;;) {
      if (this.#closed)
        throw new OperationalError(
          "ECONNABORTED",
          `the controller link was closed before the ${api.name} response arrived`,
        );
      const link = this.#currentLink();
      if (link !== undefined) {
        const response = await this.#trySend(link, api, version, request);
        if (response !== undefined && !isNotController(response)) {
          this.#unreachable.end("Controller is reachable again");
          return response;
        }
        this.#disconnect();
      }
      await this.#retry.sleep(RETRY_MS);
    }
  }

  #currentLink(): Link | undefined {
    const endpoint = this.#options.endpoint();
    const open = this.#open;
    if (endpoint === undefined) {
      this.#disconnect();
      return undefined;
    }
    if (open?.endpoint.host === endpoint.host && open.endpoint.port === endpoint.port) return open.link;
    this.#disconnect();
    const link = this.#options.open(endpoint);
    this.#open = { endpoint, link };
    return link;
  }

  async #trySend<A extends Api>(
    link: Link,
    api: A,
    version: number,
    request: Input<A["request"]>,
  ): Promise<Decoded<A["response"]> | undefined> {
    try {
      return await link.send(api, version, request);
    } catch (thrown) {
      if (!isOperational(thrown)) throw thrown;
      const fields = { api: api.name, controller: this.#open?.endpoint.id };
      this.#unreachable.holds(() => ({
        message: "Controller is unreachable, retrying",
        reason: toError(thrown).message,
        action: "If that broker is running, check its advertised.listeners and the firewall",
        fields,
      }));
      return undefined;
    }
  }

  #disconnect(): void {
    this.#open?.link.close();
    this.#open = undefined;
  }
}
