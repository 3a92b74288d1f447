import { OperationalError } from "../../lib/error.ts";
import type { Decoded, Input } from "../../codec/schema.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { BrokerId } from "../protocol/ids.ts";
import type { alterIsrRequest, alterIsrResponse } from "../protocol/messages/alter-isr.ts";
import type { Step } from "../znodes/requests.ts";
import type { LeaderAndIsr } from "../znodes/topic.ts";
import { nameOf, type ControllerPartition } from "./context.ts";
import { adoptIsr } from "./edited-states.ts";
import type { ControllerEvent } from "./effects.ts";
import type { ControllerState } from "./state.ts";
import { readPartitionStates, writePartitionStates, type StateWrite } from "./zookeeper.ts";

type PartitionRequest = Decoded<typeof alterIsrRequest>["topics"][number]["partitions"][number];
type PartitionResponse = Input<typeof alterIsrResponse>["topics"][number]["partitions"][number];
type Outcome = ErrorCode | LeaderAndIsr;

/**
 * Handles a leader's AlterIsr request (KIP-497). Each ISR is written if the leader's zkVersion matches ZooKeeper's, and
 * all brokers get UpdateMetadata; the leader learns the result from the response, not from LeaderAndIsr. Replicas that
 * are dead or shutting down are not rejected: the leader counts a proposed replica as in sync until its proposal is
 * accepted.
 *
 * Differences from 2.7.1: ISRs are compared as sets, not lists; an ISR that is empty, lacks the leader or includes a
 * non-replica is rejected; and if a write fails only because ZooKeeper already has its ISR, it counts as written.
 * Source: KafkaController.scala, processAlterIsr.
 */
export function* onAlterIsr(state: ControllerState, event: ControllerEvent & { kind: "alterIsr" }): Step<void> {
  const { context, batch, effects } = state;
  const { request, ticket } = event;
  const answer = (errorCode: ErrorCode, topics: Input<typeof alterIsrResponse>["topics"]): void => {
    effects.push({ kind: "answer", ticket, answer: { api: "alterIsr", response: { errorCode, topics } } });
  };
  if (context.brokers.get(request.brokerId)?.epoch !== request.brokerEpoch) {
    state.log("info", "Rejected AlterIsr request with a stale broker epoch", {
      broker: request.brokerId,
      brokerEpoch: request.brokerEpoch,
    });
    answer(ErrorCode.STALE_BROKER_EPOCH, []);
    return;
  }
  const outcomes = new Map<ControllerPartition, Outcome>();
  const writes = new Map<ControllerPartition, StateWrite>();
  for (const topic of request.topics) {
    for (const requested of topic.partitions) {
      const partition = context.partition(topic.name, requested.partitionIndex);
      if (partition === undefined) continue;
      const validated = validate(partition, request.brokerId, requested);
      if (typeof validated === "object" && "partition" in validated) writes.set(partition, validated);
      else outcomes.set(partition, validated);
    }
    yield* state.slices.spend(topic.partitions.length);
  }
  yield* write(state, [...writes.values()], outcomes);
  batch.addUpdateMetadata(context.brokers.keys(), [...outcomes.keys()]);
  yield* batch.send();
  answer(
    ErrorCode.NONE,
    yield* state.slices.map(request.topics, ({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) =>
        partitionResponse(partitionIndex, outcomeOf(context.partition(name, partitionIndex), outcomes)),
      ),
    })),
  );
}

/** Returns the write to make, or the outcome if none is needed. */
function validate(partition: ControllerPartition, brokerId: number, requested: PartitionRequest): Outcome | StateWrite {
  const { leadership, assignment } = partition;
  if (leadership === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  if (requested.leaderEpoch < leadership.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH;
  const isr = new Set<number>(requested.newIsr);
  const valid =
    isr.size === requested.newIsr.length &&
    isr.has(brokerId) &&
    requested.newIsr.every((broker) => assignment.replicas.includes(broker));
  if (requested.leaderEpoch > leadership.leaderEpoch || leadership.leader !== brokerId || !valid)
    return ErrorCode.INVALID_REQUEST;
  // The leader may have written an ISR itself, whose notification is still in the queue.
  const isUpToDate = leadership.zkVersion >= requested.currentIsrVersion;
  if (isUpToDate && sameIsr(requested.newIsr, leadership.isr)) return leadership;
  return { partition, leadership: { ...leadership, isr: requested.newIsr, zkVersion: requested.currentIsrVersion } };
}

function* write(
  state: ControllerState,
  writes: readonly StateWrite[],
  outcomes: Map<ControllerPartition, Outcome>,
): Step<void> {
  const { written, failed, retry } = yield* writePartitionStates(state, writes);
  for (const { partition, leadership } of written) {
    state.context.setLeadership(partition, leadership);
    outcomes.set(partition, leadership);
  }
  if (written.length > 0)
    state.log("info", "Altered ISRs", {
      partitions: written.map(({ partition, leadership }) => `${nameOf(partition)}: ${leadership.isr.join(", ")}`),
    });
  for (const { partition, error } of failed) fail(state, partition, error, outcomes);
  const wanted = new Map(writes.map(({ partition, leadership }) => [partition, leadership]));
  const stored = yield* readPartitionStates(retry);
  for (const [index, partition] of retry.entries()) {
    const found = stored[index];
    if (found === undefined || found instanceof Error) {
      fail(
        state,
        partition,
        found ?? new OperationalError("ERR_PARTITION_STATE", "the partition has no state in ZooKeeper"),
        outcomes,
      );
      continue;
    }
    const isWritten = isAlreadyWritten(state, found, wanted.get(partition));
    outcomes.set(partition, isWritten ? found : ErrorCode.INVALID_UPDATE_VERSION);
    if (!isWritten)
      state.log("warn", "Rejected ISR change: the leader's state version does not match ZooKeeper's", {
        partition: nameOf(partition),
        version: wanted.get(partition)?.zkVersion,
        current: found.zkVersion,
      });
    if (found.controllerEpoch <= state.context.epoch) adoptIsr(state.context, partition, found);
  }
}

/**
 * This controller has written it and lost the reply, or the leader has, which keeps the state's controller epoch. After a
 * rejection, the leader would propose nothing more in this leader epoch.
 */
function isAlreadyWritten(state: ControllerState, found: LeaderAndIsr, wanted: LeaderAndIsr | undefined): boolean {
  return (
    wanted !== undefined &&
    found.controllerEpoch <= state.context.epoch &&
    found.leader === wanted.leader &&
    found.leaderEpoch === wanted.leaderEpoch &&
    sameIsr(found.isr, wanted.isr)
  );
}

/** The leader gives up if the topic is being deleted, and retries otherwise. */
function fail(
  state: ControllerState,
  partition: ControllerPartition,
  error: Error,
  outcomes: Map<ControllerPartition, Outcome>,
): void {
  const deleting = state.context.deletionQueued.has(partition.topic);
  state.log(deleting ? "info" : "error", "Failed to write ISR to ZooKeeper", { partition: nameOf(partition), error });
  outcomes.set(partition, deleting ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.UNKNOWN_SERVER_ERROR);
}

function outcomeOf(
  partition: ControllerPartition | undefined,
  outcomes: ReadonlyMap<ControllerPartition, Outcome>,
): Outcome {
  return (partition === undefined ? undefined : outcomes.get(partition)) ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
}

function partitionResponse(partitionIndex: number, outcome: Outcome): PartitionResponse {
  if (typeof outcome === "number") return { partitionIndex, errorCode: outcome, isr: [] };
  return {
    partitionIndex,
    errorCode: ErrorCode.NONE,
    leaderId: outcome.leader,
    leaderEpoch: outcome.leaderEpoch,
    isr: outcome.isr as readonly BrokerId[],
    currentIsrVersion: outcome.zkVersion,
  };
}

function sameIsr(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((broker) => b.includes(broker));
}
