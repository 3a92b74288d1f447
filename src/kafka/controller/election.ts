import { AssertionFailure, must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import { decodeController, decodeControllerEpoch, encodeController, encodeControllerEpoch } from "../znodes/cluster.ts";
import { registerBroker } from "../znodes/operations.ts";
import { paths } from "../znodes/paths.ts";
import {
  sendAll,
  sendOne,
  create,
  exists,
  expectCode,
  getData,
  remove,
  setData,
  ZkCode,
  type Step,
  type ZkRequest,
} from "../znodes/requests.ts";
import { failOver } from "./failover.ts";
import { ControllerMovedError, SessionLostError, type ControllerState } from "./state.ts";
import { fencedRemove } from "./zookeeper.ts";

/**
 * Controller election. The controller is the broker whose session created /controller, in the same transaction that
 * incremented /controller_epoch. Source: KafkaController.scala (elect, maybeResign, triggerControllerMove),
 * KafkaZkClient.scala.
 */

/** Runs for controller. Registers the broker again first if the session it registered in has ended. */
export function* start(state: ControllerState, sessionId: bigint, nowMs: number): Step<void> {
  state.sessionId = sessionId;
  const request = exists(paths.broker(state.config.brokerId));
  const found = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
  if (found.stat?.ephemeralOwner === sessionId) yield* elect(state, nowMs);
  else yield* beginSession(state, sessionId, nowMs);
}

/** Runs for controller unless there already is one, or this broker is demoted. */
export function* elect(state: ControllerState, nowMs: number): Step<void> {
  if (state.active) return;
  const current = yield* readController(state);
  if (current !== undefined) {
    if (current.owner !== state.sessionId) return;
    // This session owns the znode but is not active: an earlier attempt failed and could not delete it.
    const removal = remove(paths.controller);
    expectCode(removal, yield* sendOne(removal), ZkCode.NO_NODE);
  }
  if (state.context.faults.demoted.includes(state.config.brokerId)) return;
  yield* register(state, nowMs);
  yield* failOver(state);
}

/** Any broker deletes the /controller of a demoted one, which may be unable to. That is safe at any time. */
export function* deposeIfDemoted(state: ControllerState): Step<void> {
  const { context } = state;
  if (context.faults.demoted.length === 0) return;
  // Every new controller changes the epoch, so the check spares a successor.
  const epoch = yield* readEpoch();
  yield* readController(state);
  if (epoch === undefined || !context.faults.demoted.includes(state.controllerId)) return;
  const multi: ZkRequest = {
    op: "multi",
    ops: [{ op: "check", path: paths.controllerEpoch, version: epoch.zkVersion }, remove(paths.controller)],
  };
  if (expectCode(multi, yield* sendOne(multi), ZkCode.NO_NODE, ZkCode.BAD_VERSION).code === ZkCode.OK)
    state.log("warn", "Removed a demoted broker as controller", { broker: state.controllerId });
}

/** Reads and watches /controller, and resigns if this session does not own it. */
export function* resignIfMoved(state: ControllerState): Step<void> {
  const current = yield* readController(state);
  if (state.active && current?.owner !== state.sessionId) resign(state);
}

/** After a fenced write: this broker is no longer the controller, unless it is elected again. */
export function* onMoved(state: ControllerState): Step<void> {
  resign(state);
  yield* readController(state);
  // A controller may have come and gone before the watch was set.
  state.effects.push({ kind: "enqueue", event: { kind: "controllerChange" } });
}

/** Resigns and deletes /controller, so that a new controller starts from the state in ZooKeeper. */
export function* moveController(state: ControllerState): Step<void> {
  yield* resignIfMoved(state);
  if (!state.active) return;
  try {
    yield* fencedRemove(state, [paths.controller]);
  } finally {
    resign(state);
  }
}

/** On shutdown, deletes /controller so that another broker is elected without waiting for this session to end. */
export function* leave(state: ControllerState): Step<void> {
  try {
    if (state.active) yield* fencedRemove(state, [paths.controller]);
  } catch (thrown) {
    if (thrown instanceof AssertionFailure) throw thrown;
    state.log("info", "Failed to delete /controller during shutdown", { error: toError(thrown) });
  } finally {
    resign(state);
    state.controllerId = -1;
  }
}

/** Drops all controller state, including unsent requests. The next controller updates the brokers. */
export function resign(state: ControllerState): void {
  state.batch.clear();
  if (!state.active) return;
  state.active = false;
  state.log("info", "Resigned as controller", { epoch: state.context.epoch });
  state.context.reset();
  state.effects.push({ kind: "resigned" });
}

/** Registers the broker again after a lost session, then runs for controller. */
export function* beginSession(state: ControllerState, sessionId: bigint, nowMs: number): Step<void> {
  state.sessionId = sessionId;
  const earlier = state.sessions;
  state.sessions = [sessionId, ...earlier];
  try {
    const brokerEpoch = yield* registerBroker(state.config.registration, nowMs, { id: sessionId, earlier });
    state.sessions = [sessionId];
    state.effects.push({ kind: "registered", brokerEpoch });
  } catch (thrown) {
    if (thrown instanceof SessionLostError) throw thrown;
    state.effects.push({ kind: "registrationFailed", error: toError(thrown) });
    return;
  }
  yield* elect(state, nowMs);
}

function* readController(state: ControllerState): Step<{ owner: bigint } | undefined> {
  // `exists` sets a watch even if the znode is missing; `getData` does not.
  const requests = [exists(paths.controller, true), getData(paths.controller, true)];
  const replies = yield* sendAll(requests);
  const reply = expectCode(must(requests[1], "request"), must(replies[1], "reply"), ZkCode.NO_NODE);
  state.controllerId = -1;
  if (reply.code === ZkCode.NO_NODE) return undefined;
  try {
    state.controllerId = decodeController(reply.data);
  } catch (thrown) {
    state.log("error", "Failed to parse /controller", { error: toError(thrown) });
  }
  return { owner: must(reply.stat, "stat of /controller").ephemeralOwner };
}

interface ControllerEpoch {
  readonly epoch: number;
  readonly zkVersion: number;
}

/** Throws ControllerMovedError if another broker won the election. */
function* register(state: ControllerState, nowMs: number): Step<void> {
  const { brokerId } = state.config;
  const before = yield* readOrCreateEpoch();
  const epoch = before.epoch + 1;
  const multi: ZkRequest = {
    op: "multi",
    ops: [
      create(paths.controller, encodeController(brokerId, nowMs), "ephemeral"),
      setData(paths.controllerEpoch, encodeControllerEpoch(epoch), before.zkVersion),
    ],
  };
  const reply = expectCode(multi, yield* sendOne(multi), ZkCode.NODE_EXISTS, ZkCode.BAD_VERSION);
  let zkVersion = reply.results[1]?.stat?.version;
  if (reply.code !== ZkCode.OK) {
    // Either another broker was faster, or the reply to our own transaction was lost.
    const current = yield* readController(state);
    const after = yield* readEpoch();
    if (current?.owner !== state.sessionId || after?.epoch !== epoch)
      throw new ControllerMovedError(brokerId, before.zkVersion);
    zkVersion = after.zkVersion;
  }
  state.context.epoch = epoch;
  state.context.epochZkVersion = must(zkVersion, "version of /controller_epoch");
  state.active = true;
  state.controllerId = brokerId;
  state.log("info", "Elected as controller", { epoch });
}

function* readEpoch(): Step<ControllerEpoch | undefined> {
  const request = getData(paths.controllerEpoch);
  const reply = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
  if (reply.code === ZkCode.NO_NODE) return undefined;
  return { epoch: decodeControllerEpoch(reply.data), zkVersion: must(reply.stat, "stat of /controller_epoch").version };
}

function* readOrCreateEpoch(): Step<ControllerEpoch> {
  const found = yield* readEpoch();
  if (found !== undefined) return found;
  const first = create(paths.controllerEpoch, encodeControllerEpoch(0));
  const created = expectCode(first, yield* sendOne(first), ZkCode.NODE_EXISTS);
  return created.code === ZkCode.OK
    ? { epoch: 0, zkVersion: 0 }
    : must(yield* readEpoch(), "/controller_epoch, which existed a moment ago");
}
