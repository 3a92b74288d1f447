import type { Decoded } from "../../../codec/schema.ts";
import type { Timer } from "../../../host/clock.ts";
import { Condition } from "../../../host/condition.ts";
import type { Host } from "../../../host/host.ts";
import type { Logger } from "../../../host/log.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { Api } from "../../protocol/api.ts";
import { closeConnection, type Route } from "../../network/request.ts";
import { fetch } from "../../protocol/messages/fetch.ts";
import { listOffsets } from "../../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../../protocol/messages/offset-for-leader-epoch.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { replicaIdOf } from "../handlers/fetch.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** After this long, requests close their connections instead of waiting, so that clients ask another broker. */
const HOLD_MS_MAX = 10_000;

/** Followers' requests are never held back, because the leader's producers wait for their fetches. */
export function isFromReplica(api: Api, request: unknown): boolean {
  switch (api.key) {
    case fetch.key:
      return replicaIdOf(request as Decoded<typeof fetch.request>) >= 0;
    case listOffsets.key:
      return (request as Decoded<typeof listOffsets.request>).replicaId >= 0;
    case offsetForLeaderEpoch.key:
      return (request as Decoded<typeof offsetForLeaderEpoch.request>).replicaId >= 0;
    default:
      return false;
  }
}

export interface GateOptions {
  readonly metadata: MetadataCache;
  readonly host: Pick<Host, "clock" | "timers">;
  readonly log: Logger;
  readonly tasks: TaskGroup;
  /** The partitions in ZooKeeper at startup. */
  readonly partitions: readonly TopicPartition[];
  /** Whether, according to ZooKeeper now, the controller will still send one of these partitions. */
  isAnyPending(partitions: readonly TopicPartition[]): Promise<boolean>;
  /** True for requests that bypass the gate. */
  passes(api: Api, request: unknown): boolean;
}

/**
 * Keeps client requests from the metadata cache until the controller has sent the brokers and all partitions, except
 * those that it never will send. Clients that hear of fewer topics or partitions drop their queued records.
 * Apache Kafka responds from the empty cache; see docs/reference/differences.md.
 */
export class StartGate {
  readonly #options: Omit<GateOptions, "partitions">;
  readonly #holdEnded = Promise.withResolvers<void>();
  readonly #waiting: Condition;
  readonly #unwatch: () => void;
  #missing: readonly TopicPartition[];
  #timer: Timer;
  #hasHeardController = false;
  #state: "waiting" | "open" | "closed" = "waiting";

  constructor({ partitions, ...options }: GateOptions) {
    this.#options = options;
    this.#missing = partitions;
    this.#timer = options.host.timers.after(HOLD_MS_MAX, () => this.#onTimer());
    this.#waiting = new Condition(options.host, options.log);
    this.#unwatch = options.metadata.watch((updatedTopics) => {
      this.#onUpdate(updatedTopics);
      return false;
    });
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  guard(routes: readonly Route[]): Route[] {
    return routes.map((route): Route => ({
      ...route,
      handle: (request, context) =>
        this.isOpen || this.#options.passes(route.api, request)
          ? route.handle(request, context)
          : this.#holdEnded.promise.then(() => (this.isOpen ? route.handle(request, context) : closeConnection)),
    }));
  }

  close(): void {
    this.#waiting.close();
    this.#endWait("closed");
  }

  #onUpdate(updatedTopics: readonly string[]): void {
    const { metadata } = this.#options;
    if (metadata.brokers.length === 0) return;
    // A controller that sees a broker register sends all that it knows at once. A newly elected one sends the brokers
    // first, and then the partitions in batches.
    const isComplete = !this.#hasHeardController && updatedTopics.length > 0;
    this.#hasHeardController = true;
    this.#missing = this.#missing.filter(({ topic, partition }) => metadata.partition(topic, partition) === undefined);
    if (isComplete || this.#missing.length === 0) this.#endWait("open");
    else this.#openUnlessPending();
  }

  #onTimer(): void {
    this.#holdEnded.resolve();
    this.#waiting.holds(() => ({
      message: "Waiting for metadata from the controller; clients are disconnected until it arrives",
      reason: this.#hasHeardController
        ? `the controller has yet to send ${counted(this.#missing.length, "partition")}`
        : "no controller has reached this broker",
      action:
        "With many partitions or a slow ZooKeeper, wait. Otherwise see the controller's log, and check that it can " +
        "reach this broker's advertised.listeners",
    }));
    if (this.#hasHeardController) this.#openUnlessPending();
    this.#timer = this.#options.host.timers.after(HOLD_MS_MAX, () => this.#onTimer());
  }

  #openUnlessPending(): void {
    this.#options.tasks.run(async () => {
      // If ZooKeeper fails, the next update or timer asks again.
      const isPending = await this.#options.isAnyPending(this.#missing).catch(ignoreOperational);
      if (isPending === false) this.#endWait("open");
    });
  }

  #endWait(state: "open" | "closed"): void {
    if (this.#state !== "waiting") return;
    this.#state = state;
    this.#missing = [];
    this.#unwatch();
    this.#timer.cancel();
    this.#waiting.end("Received metadata from the controller");
    this.#holdEnded.resolve();
  }
}
