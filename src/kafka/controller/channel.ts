import type { Timer, Timers } from "../../host/clock.ts";
import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { Logger } from "../../host/log.ts";
import { assertNever } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { leaderAndIsr } from "../protocol/messages/leader-and-isr.ts";
import { stopReplica } from "../protocol/messages/stop-replica.ts";
import { updateMetadata } from "../protocol/messages/update-metadata.ts";
import type { ControlExchange, ControlRequest } from "./effects.ts";
import { MetadataUpdates, type UpdateMetadataBody } from "./metadata-updates.ts";
import type { BrokerLink } from "./ports.ts";

const retryMs = 100;
/** A broker that is shutting down closes its port shortly before it leaves the cluster. */
const UNRESPONSIVE_GRACE_MS = 1000;

/** What inter.broker.protocol.version 2.7 uses. */
const versions = { leaderAndIsr: 4, updateMetadata: 6, stopReplica: 3 } as const;

/**
 * Sends the controller's requests to one broker, one at a time and in order. A request is retried until the broker
 * responds or the channel is closed, which happens when the broker leaves the cluster. Consecutive queued
 * UpdateMetadata requests are merged, so that the queue of an unresponsive broker does not grow with every ISR change.
 * LeaderAndIsr and StopReplica are never merged, because elections and deletions depend on their order.
 * Source: ControllerChannelManager.scala, RequestSendThread.
 */
export class BrokerChannel {
  readonly #timers: Timers;
  readonly #unresponsive: Condition;
  readonly #link: BrokerLink;
  readonly #onResponse: (exchange: ControlExchange) => void;
  /** The first entry is in flight. */
  readonly #queue: (ControlRequest | MetadataUpdates)[] = [];
  /** Callers of `flushed`, in order, each with the response count it waits for. */
  readonly #waiting: { readonly responses: number; readonly resolve: () => void }[] = [];
  #responses = 0;
  #closed = false;
  #running = false;
  #wake: (() => void) | undefined;

  constructor(
    host: Pick<Host, "clock" | "timers">,
    log: Logger,
    link: BrokerLink,
    onResponse: (exchange: ControlExchange) => void,
  ) {
    this.#timers = host.timers;
    this.#unresponsive = new Condition(host, log, { graceMs: UNRESPONSIVE_GRACE_MS });
    this.#link = link;
    this.#onResponse = onResponse;
  }

  /** Queues a request. Returns true if the caller must call `run`. */
  push(request: ControlRequest): boolean {
    if (request.api !== "updateMetadata" || !this.#merge(request.body)) this.#queue.push(request);
    return !this.#running;
  }

  /** Resolves when the broker has responded to all requests queued so far, or the channel is closed. */
  flushed(): Promise<void> {
    if (this.#queue.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ responses: this.#responses + this.#queue.length, resolve }));
  }

  /** Ends when the queue is empty or the channel closed. */
  async run(): Promise<void> {
    if (this.#running) return;
    this.#running = true;
    for (let first = this.#queue[0]; first !== undefined && !this.#closed; first = this.#queue[0]) {
      const request: ControlRequest =
        first instanceof MetadataUpdates ? { api: "updateMetadata", body: first.body() } : first;
      try {
        const exchange = await exchangeOver(this.#link, request);
        if (this.#closed) break;
        this.#queue.shift();
        this.#responses++;
        while ((this.#waiting[0]?.responses ?? Infinity) <= this.#responses) this.#waiting.shift()?.resolve();
        this.#unresponsive.end("Broker is responding to the controller again", {
          api: request.api,
          queued: this.#queue.length,
        });
        this.#onResponse(exchange);
      } catch (thrown) {
        if (this.#closed) break;
        this.#unresponsive.holds(() => ({
          message: "Broker is not responding to the controller; retrying",
          reason: toError(thrown).message,
          action: "If that broker is running, check its advertised.listeners and the firewall",
          fields: { api: request.api, queued: this.#queue.length },
        }));
        await this.#pause();
      }
    }
    this.#running = false;
  }

  close(): void {
    this.#closed = true;
    this.#unresponsive.end("Stopped sending requests to the unresponsive broker");
    this.#queue.length = 0;
    for (const { resolve } of this.#waiting.splice(0)) resolve();
    this.#link.close();
    this.#wake?.();
  }

  #merge(body: UpdateMetadataBody): boolean {
    const last = this.#queue.length - 1;
    const previous = this.#queue[last];
    if (last < 1 || previous === undefined) return false;
    if (previous instanceof MetadataUpdates) return previous.add(body);
    if (previous.api !== "updateMetadata") return false;
    const updates = new MetadataUpdates(previous.body);
    if (!updates.add(body)) return false;
    this.#queue[last] = updates;
    return true;
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const timer: Timer = this.#timers.after(retryMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }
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
