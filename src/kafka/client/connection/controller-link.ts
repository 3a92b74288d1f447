import type { Decoded, Input } from "../../../codec/schema.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import { Sleeper } from "../../../host/wait.ts";
import { isOperational, OperationalError, settled, toError } from "../../../lib/error.ts";
import type { Api } from "../../protocol/api.ts";
import type { Link, PeerLink } from "./peer-link.ts";

const RETRY_MS = 100;

/** A broker's inter-broker listener. */
export interface BrokerEndpoint {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

export interface ControllerLinkOptions {
  readonly host: Pick<Host, "clock" | "timers" | "log">;
  /** The controller according to this broker's metadata. */
  endpoint(): BrokerEndpoint | undefined;
  /** A link that follows `endpoint`. */
  readonly link: Link & Pick<PeerLink, "disconnect">;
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
    this.#last = settled(result);
    return result;
  }

  /** Rejects the request in flight and all queued requests. */
  close(): void {
    this.#closed = true;
    this.#unreachable.close();
    this.#options.link.close();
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
      const controller = this.#options.endpoint()?.id;
      const response = controller === undefined ? undefined : await this.#trySend(controller, api, version, request);
      if (response !== undefined && !isNotController(response)) {
        this.#unreachable.end("Controller is reachable again");
        return response;
      }
      this.#options.link.disconnect();
      await this.#retry.sleep(RETRY_MS);
    }
  }

  async #trySend<A extends Api>(
    controller: number,
    api: A,
    version: number,
    request: Input<A["request"]>,
  ): Promise<Decoded<A["response"]> | undefined> {
    try {
      return await this.#options.link.send(api, version, request);
    } catch (thrown) {
      if (!isOperational(thrown)) throw thrown;
      const fields = { api: api.name, controller };
      this.#unreachable.holds(() => ({
        message: "Controller is unreachable, retrying",
        reason: toError(thrown).message,
        action: "If that broker is running, check its advertised.listeners and the firewall",
        fields,
      }));
      return undefined;
    }
  }
}
