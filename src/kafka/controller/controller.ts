import type { Decoded, Input } from "../../codec/schema.ts";
import type { Timer } from "../../host/clock.ts";
import type { Host } from "../../host/host.ts";
import { WORK_KINDS } from "../../host/scheduler/work-kinds.ts";
import { nextTurn, sleep } from "../../host/wait.ts";
import { assertNever, must } from "../../lib/assert.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { fineBounds, Histogram } from "../../lib/metrics.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { alterIsrRequest, alterIsrResponse } from "../protocol/messages/alter-isr.ts";
import type {
  controlledShutdownRequest,
  controlledShutdownResponse,
} from "../protocol/messages/controlled-shutdown.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { Faults } from "../znodes/demotion-policy.ts";
import type { Step, ZkReply, ZkRequest } from "../znodes/requests.ts";
import { BrokerChannel } from "./channel.ts";
import { ControllerConditions, explainDeletion } from "./conditions.ts";
import type { ControllerContext } from "./context.ts";
import { handleEvent } from "./core.ts";
import type {
  ControllerEffect,
  ControllerEvent,
  ControllerResponse,
  Elected,
  OngoingReassignment,
  ControllerRefusal,
  RequestedReassignment,
  CopiedPartition,
} from "./effects.ts";
import type { BrokerLinks, ZooKeeperPort } from "./ports.ts";
import { ControllerState, SessionLostError, type ControllerConfig } from "./state.ts";
import type { UncleanElections } from "./unclean-elections.ts";
import { eventOfWatch, takeEvent } from "./watches.ts";

export interface ControllerOptions {
  readonly host: Pick<Host, "clock" | "timers" | "log" | "fail">;
  readonly config: ControllerConfig;
  /** The broker must already be registered in its session. */
  readonly zookeeper: ZooKeeperPort;
  readonly links: BrokerLinks;
  /** Called before the broker registers in a new session, with its session ids, newest first. Must not reject. */
  beforeRegistration(sessions: readonly bigint[]): Promise<void>;
  /** The broker has registered in a new session, which gives it a new broker epoch. */
  onRegistered(brokerEpoch: number): void;
  /** The broker could not register in a new session; it must stop. */
  onRegistrationFailed(error: Error): void;
}

/** How long `close` waits for ZooKeeper to delete /controller. */
const handOverMsMax = 1000;

/** The driver of the controller's core: handles events one at a time and performs the ZooKeeper and broker I/O. */
export class Controller {
  /** The time to handle brokers that have joined or left, which Kafka reports as its leader elections. */
  readonly brokerChangeMs = new Histogram(fineBounds(0.1, 600_000));
  readonly #options: ControllerOptions;
  readonly #state: ControllerState;
  readonly #tasks: TaskGroup;
  readonly #conditions: ControllerConditions;
  readonly #channels = new Map<number, BrokerChannel>();
  readonly #timers = new Set<Timer>();
  /** Callers waiting for the response to an event, by ticket. */
  readonly #tickets = new Map<number, (answer: ControllerResponse | undefined) => void>();
  /** Callers of `whenDeleted`. Each checks whether its wait is over. */
  readonly #deletionWaits = new Set<() => void>();
  #lastTicket = 0;
  #queue: ControllerEvent[] = [];
  #busy = false;
  /** When the controller last began to use the thread. */
  #sliceStartMs = 0;
  /** How long the event's next requests are to wait. */
  #sleepMs = 0;
  /** Resolves in the turn of the last large request that waits to be encoded. */
  #lastEncoding: Promise<void> = Promise.resolve();
  /** Incremented when a session ends. An event that started in an earlier session is aborted. */
  #session = 0;
  #abortRequest: (() => void) | undefined;
  #unlisten: (() => void) | undefined;

  constructor(options: ControllerOptions) {
    this.#options = options;
    this.#state = new ControllerState(options.config, options.zookeeper.sessionId);
    this.#tasks = new TaskGroup((error) => options.host.fail(error));
    this.#conditions = new ControllerConditions(options.host, () => {
      if (!this.#busy) this.#updateConditions();
    });
  }

  /** This broker is the controller. */
  get active(): boolean {
    return this.#state.active;
  }

  /** -1 if unknown. */
  get controllerId(): number {
    return this.#state.controllerId;
  }

  /** 0 if this broker is not the controller. */
  get epoch(): number {
    return this.#state.context.epoch;
  }

  /** For reading only. Empty if this broker is not the controller. */
  get context(): ControllerContext {
    return this.#state.context;
  }

  get queuedEvents(): number {
    return this.#queue.length;
  }

  get uncleanElections(): Pick<UncleanElections, "total" | "text"> {
    return this.#state.uncleanElections;
  }

  /** Topics that are being deleted; undefined if this broker is not the controller. */
  get deleting(): ReadonlySet<string> | undefined {
    return this.#state.active ? this.#state.context.deletionQueued : undefined;
  }

  /** What the deletion of a topic is waiting for; undefined if it is not being deleted. */
  explainDeletion(topic: string): string | undefined {
    return explainDeletion(this.#state.context, topic);
  }

  /**
   * Resolves when all brokers have responded to the requests queued so far, or after `msMax`, since a broker may be
   * unresponsive. Resolves at once if this broker is not the controller.
   */
  async whenPropagated(msMax: number): Promise<void> {
    await Promise.all(Array.from(this.#channels.values(), (channel) => channel.flushed(msMax)));
  }

  /**
   * Waits for the end of a deletion that has begun. Resolves with true once the topic's name is free, or the deletion
   * waits for a broker that is down or has failed, which may take days. Resolves with false after `msMax`, or if this
   * broker is no longer the controller.
   */
  whenDeleted(topic: string, msMax: number): Promise<boolean> {
    const { context } = this.#state;
    return new Promise((resolve) => {
      const end = (isDone: boolean): void => {
        timer.cancel();
        this.#deletionWaits.delete(check);
        resolve(isDone);
      };
      const check = (): void => {
        if (!this.#state.active) end(false);
        else if (!context.deletionQueued.has(topic) || context.deletionIneligible.has(topic)) end(true);
      };
      const timer = this.#options.host.timers.after(msMax, () => end(false));
      this.#deletionWaits.add(check);
      // In the middle of an event, the context may be incomplete.
      if (!this.#busy) check();
    });
  }

  start(): void {
    this.#unlisten = this.#options.zookeeper.listen({
      watch: (fired) => {
        const event = eventOfWatch(fired);
        if (event !== undefined) this.enqueue(event);
      },
      sessionExpired: () => this.#endSession({ kind: "expire" }),
      sessionStarted: (sessionId) => this.#tasks.run(() => this.#beginSession(sessionId)),
    });
    const { sessionId } = this.#options.zookeeper;
    // If there is no session now, `sessionStarted` will report the next one.
    if (sessionId !== 0n) this.enqueue({ kind: "start", sessionId });
  }

  async #beginSession(sessionId: bigint): Promise<void> {
    const session = this.#session;
    await this.#options.beforeRegistration([sessionId, ...this.#state.sessions]);
    // The session may have ended, or the controller closed, in the meantime.
    if (session === this.#session) this.enqueue({ kind: "newSession", sessionId });
  }

  /** Not an event of its own, because the end of a session drops the queue. */
  setFaults(faults: Faults): void {
    const { context, sessionId } = this.#state;
    context.faults = faults;
    for (const broker of faults.demoted) context.latelyDemoted.add(broker);
    // In a new session, the broker must register before it runs for controller.
    if (sessionId === this.#options.zookeeper.sessionId) this.enqueue({ kind: "controllerChange" });
  }

  enqueue(event: ControllerEvent): void {
    this.#queue.push(event);
    if (this.#busy) return;
    this.#busy = true;
    this.#tasks.run(() => this.#drain());
  }

  /**
   * Handles AlterIsr. Responds with NOT_CONTROLLER if this broker is not the controller or resigns before finishing; in
   * that case the change may or may not have been written.
   */
  async alterIsr(request: Decoded<typeof alterIsrRequest>): Promise<Input<typeof alterIsrResponse>> {
    const answer = await this.#submit((ticket) => ({ kind: "alterIsr", request, ticket }));
    return answer?.api === "alterIsr" ? answer.response : { errorCode: ErrorCode.NOT_CONTROLLER, topics: [] };
  }

  /** Handles ControlledShutdown. Responds with STALE_CONTROLLER_EPOCH where `alterIsr` uses NOT_CONTROLLER. */
  async controlledShutdown({
    brokerId,
    brokerEpoch,
  }: Decoded<typeof controlledShutdownRequest>): Promise<Input<typeof controlledShutdownResponse>> {
    const answer = await this.#submit((ticket) => ({ kind: "controlledShutdown", brokerId, brokerEpoch, ticket }));
    return answer?.api === "controlledShutdown"
      ? answer.response
      : { errorCode: ErrorCode.STALE_CONTROLLER_EPOCH, remainingPartitions: [] };
  }

  /** Handles ElectLeaders. Resolves with undefined where `alterIsr` responds with NOT_CONTROLLER. */
  async electLeaders(
    partitions: readonly TopicPartition[],
    strategy: "preferred" | "unclean",
  ): Promise<readonly Elected[] | undefined> {
    const answer = await this.#submit((ticket) => ({ kind: "electLeaders", partitions, strategy, ticket }));
    return answer?.api === "electLeaders" ? answer.elected : undefined;
  }

  /** Like `electLeaders`, for the request that raises epochs. */
  async raiseEpochs(partitions: readonly CopiedPartition[]): Promise<readonly Elected[] | undefined> {
    const answer = await this.#submit((ticket) => ({ kind: "raiseEpochs", partitions, ticket }));
    return answer?.api === "electLeaders" ? answer.elected : undefined;
  }

  /** Handles AlterPartitionReassignments. Resolves with undefined where `alterIsr` responds with NOT_CONTROLLER. */
  async alterReassignments(
    requested: readonly RequestedReassignment[],
  ): Promise<readonly (ControllerRefusal | undefined)[] | undefined> {
    const answer = await this.#submit((ticket) => ({ kind: "alterReassignments", requested, ticket }));
    return answer?.api === "alterReassignments" ? answer.refusals : undefined;
  }

  /** Resolves with undefined if this broker is not the controller. */
  async listReassignments(): Promise<readonly OngoingReassignment[] | undefined> {
    const answer = await this.#submit((ticket) => ({ kind: "listReassignments", ticket }));
    return answer?.api === "listReassignments" ? answer.ongoing : undefined;
  }

  /**
   * Deletes /controller if ZooKeeper responds within a second, so that another broker is elected while this one flushes
   * its logs. Otherwise the znode disappears when the caller closes the session.
   */
  async close(): Promise<void> {
    this.#unlisten?.();
    this.#conditions.close();
    this.#endSession({ kind: "stop" });
    const timeout = this.#options.host.timers.after(handOverMsMax, () => this.#abortEvent());
    await this.#tasks.settled();
    timeout.cancel();
  }

  /** Enqueues a request's event. Resolves with undefined if the request is rejected. */
  #submit(eventOf: (ticket: number) => ControllerEvent): Promise<ControllerResponse | undefined> {
    if (!this.#state.active) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const ticket = ++this.#lastTicket;
      this.#tickets.set(ticket, resolve);
      this.enqueue(eventOf(ticket));
    });
  }

  #endSession(event: ControllerEvent): void {
    this.#dropQueue();
    this.#abortEvent();
    this.enqueue(event);
  }

  /** Aborts the current event with a SessionLostError. */
  #abortEvent(): void {
    this.#session++;
    this.#abortRequest?.();
  }

  #dropQueue(): void {
    for (const event of this.#queue.splice(0)) this.#reject(event);
  }

  /** Rejects the event's request, unless it already has a response. */
  #reject(event: ControllerEvent): void {
    if (!("ticket" in event)) return;
    this.#tickets.get(event.ticket)?.(undefined);
    this.#tickets.delete(event.ticket);
  }

  async #drain(): Promise<void> {
    const { clock } = this.#options.host;
    this.#sliceStartMs = clock.monotonicMs();
    try {
      for (let event = takeEvent(this.#queue); event !== undefined; event = takeEvent(this.#queue)) {
        const startMs = clock.monotonicMs();
        try {
          await this.#run(handleEvent(this.#state, event, clock.wallMs()));
          if (event.kind === "brokerChange" && this.active) this.brokerChangeMs.observe(clock.monotonicMs() - startMs);
        } finally {
          this.#reject(event);
        }
        for (const check of this.#deletionWaits) check();
        if (this.#queue.length > 0 && this.#isSliceOver()) await this.#pause();
      }
      this.#updateConditions();
    } finally {
      // The queue is non-empty only if the core threw.
      this.#dropQueue();
      this.#busy = false;
    }
  }

  #updateConditions(): void {
    this.#conditions.update(this.#state.active ? this.#state.context : undefined);
  }

  #isSliceOver(): boolean {
    return this.#options.host.clock.monotonicMs() - this.#sliceStartMs > WORK_KINDS.controller.msEach;
  }

  async #pause(): Promise<void> {
    const { clock, timers } = this.#options.host;
    await nextTurn(timers);
    this.#sliceStartMs = clock.monotonicMs();
  }

  async #run(step: Step<void>): Promise<void> {
    const session = this.#session;
    let result = step.next();
    this.#applyEffects();
    while (result.done !== true) {
      if (this.#sleepMs > 0) await sleep(this.#options.host.timers, this.#sleepMs);
      this.#sleepMs = 0;
      // Also before requests, because encoding many of them is slow too.
      if (this.#isSliceOver()) await this.#pause();
      let replies: readonly ZkReply[] | SessionLostError = [];
      if (session === this.#session && result.value.length > 0) {
        replies = await this.#request(result.value);
        this.#sliceStartMs = this.#options.host.clock.monotonicMs();
      }
      if (replies instanceof SessionLostError) result = step.throw(replies);
      else result = session === this.#session ? step.next(replies) : step.throw(new SessionLostError());
      this.#applyEffects();
    }
  }

  #request(batch: readonly ZkRequest[]): Promise<readonly ZkReply[] | SessionLostError> {
    return new Promise((resolve) => {
      this.#abortRequest = () => resolve(new SessionLostError());
      this.#options.zookeeper.request(batch).then(resolve, (thrown: unknown) => resolve(new SessionLostError(thrown)));
    });
  }

  #applyEffects(): void {
    const { effects } = this.#state;
    for (const effect of effects) this.#apply(effect);
    effects.length = 0;
  }

  #apply(effect: ControllerEffect): void {
    const { host, links } = this.#options;
    switch (effect.kind) {
      case "connect": {
        const brokerId = effect.broker.id;
        this.#disconnect(brokerId);
        const log = host.log.child(`controller to broker ${brokerId}`);
        this.#channels.set(
          brokerId,
          new BrokerChannel({
            host,
            log,
            link: links.open(effect.broker, () => this.#state.context.brokers.get(brokerId)),
            topics: this.#state.context.topics,
            whenTurnIsFree: () => (this.#lastEncoding = this.#lastEncoding.then(() => nextTurn(host.timers))),
            onResponse: (exchange) => {
              // Every broker confirms every change of the metadata, which tells the core nothing.
              if (exchange.api !== "updateMetadata" || exchange.response.errorCode !== ErrorCode.NONE)
                this.enqueue({ kind: "response", brokerId, exchange });
            },
          }),
        );
        return;
      }
      case "disconnect":
        return this.#disconnect(effect.brokerId);
      case "send": {
        const channel = this.#channels.get(effect.brokerId);
        if (channel?.push(effect.request) === true) this.#tasks.run(() => channel.run());
        return;
      }
      case "resigned":
        for (const brokerId of this.#channels.keys()) this.#disconnect(brokerId);
        for (const timer of this.#timers) timer.cancel();
        this.#timers.clear();
        this.#queue = this.#queue.filter((event) => event.kind !== "rebalance");
        return;
      case "sleep":
        this.#sleepMs = effect.ms;
        return;
      case "startTimer": {
        const timer = host.timers.after(effect.delayMs, () => {
          this.#timers.delete(timer);
          this.enqueue(effect.event);
        });
        this.#timers.add(timer);
        return;
      }
      case "answer": {
        const answer = must(this.#tickets.get(effect.ticket), "caller waiting for the response");
        this.#tickets.delete(effect.ticket);
        return answer(effect.answer);
      }
      case "enqueue":
        return this.enqueue(effect.event);
      case "registered":
        return this.#options.onRegistered(effect.brokerEpoch);
      case "registrationFailed":
        return this.#options.onRegistrationFailed(effect.error);
      case "log":
        return host.log[effect.level](effect.message, effect.fields);
      default:
        return assertNever(effect);
    }
  }

  /** Also discards the broker's queued responses. */
  #disconnect(brokerId: number): void {
    const channel = this.#channels.get(brokerId);
    if (channel === undefined) return;
    channel.close();
    this.#channels.delete(brokerId);
    this.#queue = this.#queue.filter((event) => event.kind !== "response" || event.brokerId !== brokerId);
  }
}
