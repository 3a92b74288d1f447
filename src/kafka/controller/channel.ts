import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import { Sleeper } from "../../host/wait.ts";
import { assertNever } from "../../lib/assert.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { leaderAndIsr } from "../protocol/messages/leader-and-isr.ts";
import { stopReplica } from "../protocol/messages/stop-replica.ts";
import { updateMetadata } from "../protocol/messages/update-metadata.ts";
import { Backlog } from "./backlog.ts";
import type { ControlExchange, ControlRequest } from "./effects.ts";
import type { BrokerLink } from "./ports.ts";

const retryMs = 100;
/** A broker that is shutting down closes its port shortly before it leaves the cluster. */
const UNRESPONSIVE_GRACE_MS = 1000;

/** What inter.broker.protocol.version 2.7 uses. */
const versions = { leaderAndIsr: 4, updateMetadata: 6, stopReplica: 3 } as const;

/** The most requests that are queued as they are. Later ones go into a Backlog. */
export const QUEUED_REQUESTS_MAX = 16;

const SMALL_REQUEST_PARTITIONS_MAX = 1000;

export interface BrokerChannelOptions {
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly link: BrokerLink;
  /** A live view of the cluster's topics, including those being deleted. */
  readonly topics: ReadonlyMap<string, unknown>;
  /** Resolves when a large request may be encoded. The channels of all brokers may have one at the same time. */
  readonly whenTurnIsFree?: () => Promise<void>;
  onResponse(exchange: ControlExchange): void;
}

interface Queued {
  readonly request: ControlRequest;
  /** How many of the pushed requests have taken effect once the broker has responded to this one. */
  readonly completes: number;
}

/**
 * Sends the controller's requests to one broker, one at a time and in order. A request is retried until the broker
 * responds or the channel is closed, which happens when the broker leaves the cluster. The queue of an unresponsive
 * broker is bounded by the number of partitions, however long it stays so.
 * Source: ControllerChannelManager.scala, RequestSendThread.
 */
export class BrokerChannel {
  readonly #options: BrokerChannelOptions;
  readonly #unresponsive: Condition;
  /** The first entry is in flight. */
  readonly #queue: Queued[] = [];
  /** Follows the queue, which takes nothing new while there is a backlog. */
  #backlog: Backlog | undefined;
  /** Callers of `flushed`, each with the number of requests that it waits for. */
  readonly #waiting = new Set<{ readonly requests: number; readonly sleeper: Sleeper }>();
  #pushed = 0;
  #completed = 0;
  #closed = false;
  #running = false;
  readonly #retry: Sleeper;

  constructor(options: BrokerChannelOptions) {
    this.#options = options;
    this.#retry = new Sleeper(options.host.timers);
    this.#unresponsive = new Condition(options.host, options.log, { graceMs: UNRESPONSIVE_GRACE_MS });
  }

  /** Queues a request. Returns true if the caller must call `run`. */
  push(request: ControlRequest): boolean {
    this.#pushed++;
    if (this.#queue.length >= QUEUED_REQUESTS_MAX) this.#backlog ??= new Backlog(this.#options.topics);
    if (this.#backlog === undefined) this.#queue.push({ request, completes: this.#pushed });
    else this.#backlog.add(request);
    return !this.#running;
  }

  /** Resolves when the broker has responded to all requests queued so far, the channel is closed, or after `msMax`. */
  async flushed(msMax: number): Promise<void> {
    if (this.#queue.length === 0) return;
    const waiter = { requests: this.#pushed, sleeper: new Sleeper(this.#options.host.timers) };
    this.#waiting.add(waiter);
    await waiter.sleeper.sleep(msMax);
    this.#waiting.delete(waiter);
  }

  /** Ends when the queue is empty or the channel closed. */
  async run(): Promise<void> {
    if (this.#running) return;
    this.#running = true;
    for (let first = this.#queue[0]; first !== undefined && !this.#closed; first = this.#queue[0]) {
      const { api } = first.request;
      try {
        if (partitionCount(first.request) > SMALL_REQUEST_PARTITIONS_MAX) await this.#options.whenTurnIsFree?.();
        if (this.#closed) break;
        const exchange = await exchangeOver(this.#options.link, first.request);
        if (this.#closed) break;
        this.#complete(first);
        this.#unresponsive.end("Broker is responding to the controller again", { api, queued: this.#queue.length });
        this.#options.onResponse(exchange);
      } catch (thrown) {
        if (!isOperational(thrown)) throw thrown;
        if (this.#closed) break;
        this.#unresponsive.holds(() => ({
          message: "Broker is not responding to the controller; retrying",
          reason: toError(thrown).message,
          action: "If that broker is running, check its advertised.listeners and the firewall",
          fields: { api, queued: this.#pushed - this.#completed },
        }));
        await this.#retry.sleep(retryMs);
      }
    }
    this.#running = false;
  }

  close(): void {
    this.#closed = true;
    this.#unresponsive.end("Stopped sending requests to the unresponsive broker");
    this.#queue.length = 0;
    this.#backlog = undefined;
    for (const waiter of this.#waiting) waiter.sleeper.wake();
    this.#options.link.close();
    this.#retry.close();
  }

  #complete({ completes }: Queued): void {
    this.#queue.shift();
    this.#completed = completes;
    for (const waiter of this.#waiting) if (waiter.requests <= completes) waiter.sleeper.wake();
    if (this.#queue.length > 0 || this.#backlog === undefined) return;
    const requests = this.#backlog.requests();
    this.#backlog = undefined;
    for (const request of requests)
      this.#queue.push({ request, completes: request === requests.at(-1) ? this.#pushed : completes });
  }
}

function partitionCount({ body }: ControlRequest): number {
  const topics: readonly { readonly partitionStates: readonly unknown[] }[] = body.topicStates;
  return sumOf(topics, ({ partitionStates }) => partitionStates.length);
}

async function exchangeOver(link: BrokerLink, request: ControlRequest): Promise<ControlExchange> {
  switch (request.api) {
    case "leaderAndIsr":
      return { ...request, response: await link.send(leaderAndIsr, versions.leaderAndIsr, request.body) };
    case "updateMetadata":
      return { ...request, response: await link.send(updateMetadata, versions.updateMetadata, request.body) };
    case "stopReplica":
      return { ...request, response: await link.send(stopReplica, versions.stopReplica, request.body) };
    default:
      return assertNever(request);
  }
}
