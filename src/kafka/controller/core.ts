import { AssertionFailure, assertNever } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import type { Step } from "../znodes/requests.ts";
import { onAlterIsr } from "./alter-isr.ts";
import { onBrokerChange, onBrokerModification, onLeaderAndIsrResponse } from "./brokers.ts";
import { onControlledShutdown } from "./controlled-shutdown.ts";
import { handOverFromDemoted } from "./demotion.ts";
import { noteConflicts, renewEdited } from "./edited-states.ts";
import type { ControlExchange, ControllerEvent } from "./effects.ts";
import { onElectLeaders } from "./elect-leaders.ts";
import {
  beginSession,
  deposeIfDemoted,
  elect,
  leave,
  moveController,
  onMoved,
  resign,
  resignIfMoved,
  start,
} from "./election.ts";
import { onIsrChange, onLogDirEvent } from "./notifications.ts";
import { onRaiseEpochs } from "./raise-epochs.ts";
import { bringPartitionsOnline } from "./partition-states.ts";
import { onPreferredElection, onRebalance } from "./preferred-election.ts";
import { onAlterReassignments, onListReassignments, onReassignmentZnode } from "./reassignment-requests.ts";
import { completeReassignments } from "./reassignment.ts";
import { ControllerMovedError, SessionLostError, type ControllerState } from "./state.ts";
import { onStopReplicaResponse, onTopicDeletion } from "./topic-deletion.ts";
import { onPartitionChange, onTopicChange } from "./topics.ts";

/**
 * Handles one event to completion, yielding ZooKeeper requests and appending to `state.effects`. The next event must
 * wait for it. An operational failure midway may leave the context out of sync with ZooKeeper, so the controller
 * resigns and the next one (possibly this broker) reloads its state. `nowMs` is wall-clock time.
 */
export function* handleEvent(state: ControllerState, event: ControllerEvent, nowMs: number): Step<void> {
  state.nowMs = nowMs;
  state.slices.reset();
  try {
    yield* dispatch(state, event);
    yield* renewEdited(state);
    yield* handOverFromDemoted(state);
  } catch (thrown) {
    if (thrown instanceof AssertionFailure) throw thrown;
    yield* recover(state, event, toError(thrown));
  }
}

function* recover(state: ControllerState, event: ControllerEvent, failure: Error): Step<void> {
  // An `expire` or `stop` event follows and cleans up.
  if (failure instanceof SessionLostError) {
    state.log("info", "Aborted controller event: the ZooKeeper session ended", { event: event.kind, error: failure });
    return;
  }
  const moved = failure instanceof ControllerMovedError;
  // Losing an election is normal, especially at cluster startup, so it is not logged as an error.
  if (moved) state.log("info", "Controller moved", { event: event.kind, reason: failure.message });
  else state.log("error", "Failed to handle controller event", { event: event.kind, error: failure });
  try {
    yield* moved ? onMoved(state) : moveController(state);
  } catch (thrown) {
    if (thrown instanceof AssertionFailure) throw thrown;
    if (thrown instanceof ControllerMovedError) return;
    state.log("error", "Failed to hand over the controller role", { error: toError(thrown) });
    resign(state);
  }
}

function* dispatch(state: ControllerState, event: ControllerEvent): Step<void> {
  const { nowMs } = state;
  switch (event.kind) {
    case "start":
      return yield* start(state, event.sessionId, nowMs);
    case "controllerChange":
      yield* deposeIfDemoted(state);
      yield* resignIfMoved(state);
      return yield* elect(state, nowMs);
    case "expire":
      resign(state);
      state.controllerId = -1;
      return;
    case "stop":
      return yield* leave(state);
    case "newSession":
      return yield* beginSession(state, event.sessionId, nowMs);
    default:
      if (!state.active) return;
      yield* dispatchActive(state, event);
      yield* completeReassignments(state);
  }
}

type ActiveEvent = Exclude<ControllerEvent, { kind: "start" | "controllerChange" | "expire" | "stop" | "newSession" }>;

function* dispatchActive(state: ControllerState, event: ActiveEvent): Step<void> {
  switch (event.kind) {
    case "brokerChange":
      return yield* onBrokerChange(state);
    case "brokerModification":
      return yield* onBrokerModification(state, event.brokerId);
    case "topicChange":
      return yield* onTopicChange(state);
    case "partitionChange":
      return yield* onPartitionChange(state, event.topics);
    case "topicDeletion":
      return yield* onTopicDeletion(state);
    case "isrChange":
      return yield* onIsrChange(state);
    case "logDirEvent":
      return yield* onLogDirEvent(state);
    case "preferredElection":
      return yield* onPreferredElection(state);
    case "rebalance":
      return yield* onRebalance(state);
    case "reassignmentZnode":
      return yield* onReassignmentZnode(state);
    case "alterReassignments":
      return yield* onAlterReassignments(state, event);
    case "listReassignments":
      return onListReassignments(state, event.ticket);
    case "uncleanElection":
      return yield* bringPartitionsOnline(state, event.topic);
    case "response":
      return yield* onResponse(state, event.brokerId, event.exchange);
    case "alterIsr":
      return yield* onAlterIsr(state, event);
    case "electLeaders":
      return yield* onElectLeaders(state, event);
    case "raiseEpochs":
      return yield* onRaiseEpochs(state, event);
    case "controlledShutdown":
      return yield* onControlledShutdown(state, event);
    default:
      return assertNever(event);
  }
}

function* onResponse(state: ControllerState, broker: number, exchange: ControlExchange): Step<void> {
  switch (exchange.api) {
    case "leaderAndIsr":
      yield* noteConflicts(state, exchange);
      return yield* onLeaderAndIsrResponse(state, broker, exchange);
    case "stopReplica":
      return yield* onStopReplicaResponse(state, broker, exchange);
    case "updateMetadata":
      if (exchange.response.errorCode !== ErrorCode.NONE)
        state.log("error", "Broker rejected UpdateMetadata request", {
          broker,
          errorCode: exchange.response.errorCode,
        });
      return;
    default:
      return assertNever(exchange);
  }
}
