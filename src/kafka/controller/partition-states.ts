import { assert, must } from "../../lib/assert.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import { decodeConfig } from "../znodes/config.ts";
import { faultOf } from "../znodes/demotion-policy.ts";
import { decodeObservations } from "../znodes/health.ts";
import { hasPartition } from "../znodes/partition-set.ts";
import { withPendingLoss } from "../loss/loss.ts";
import { changeLossRecords } from "../znodes/loss.ts";
import { paths } from "../znodes/paths.ts";
import {
  create,
  expectCode,
  getData,
  sendOne,
  unexpected,
  ZkCode,
  type Step,
  type ZkCheck,
  type ZkRequest,
} from "../znodes/requests.ts";
import { encodePartitionState, type LeaderAndIsr } from "../znodes/topic.ts";
import { nameOf, type ControllerPartition, type PartitionState } from "./context.ts";
import { findDeletedStates, prepareDeletedStates } from "./deleted-states.ts";
import { elections, type ElectionStrategy } from "./leader-election.ts";
import { prepareMoves } from "./planned-moves.ts";
import { sendEach } from "./slices.ts";
import type { ControllerState } from "./state.ts";
import { fencedGroupedWrites, readPartitionStates, writePartitionStates, type StateWrite } from "./zookeeper.ts";

/** The valid previous states of each state. Source: PartitionStateMachine.scala. */
const previousStates: Readonly<Record<PartitionState, readonly PartitionState[]>> = {
  new: ["nonExistent"],
  online: ["new", "online", "offline"],
  offline: ["new", "online", "offline"],
  nonExistent: ["offline"],
};

/** Expected while brokers are down. The partitions that it leaves without a leader are reported together. */
class NoEligibleLeader extends OperationalError {
  constructor(message: string) {
    super("ERR_NO_ELIGIBLE_LEADER", message);
  }
}

const PREFERRED_IS_BEHIND =
  "the preferred replica lacks records that were acknowledged with acks=1; try again when it has caught up";

/** Why a partition could not be brought online. */
export type PartitionFailures = ReadonlyMap<ControllerPartition, Error>;

/**
 * Moves partitions to `target` and notifies the brokers. When going online, a new partition gets its first leader and
 * ISR, and any other elects a leader by `strategy`. Failed transitions are logged and leave the state unchanged.
 */
export function* changePartitionStates(
  state: ControllerState,
  partitions: readonly ControllerPartition[],
  target: PartitionState,
  strategy: ElectionStrategy = "offline",
): Step<PartitionFailures> {
  const failures = new Map<ControllerPartition, Error>();
  if (partitions.length === 0) return failures;
  assert(state.batch.empty, "the request batch holds unsent requests from an earlier step");
  const valid: ControllerPartition[] = [];
  for (const partition of partitions) {
    if (previousStates[target].includes(partition.state)) valid.push(partition);
    else failures.set(partition, new Error(`invalid partition state transition from ${partition.state} to ${target}`));
  }
  if (target === "online") {
    yield* initialize(
      state,
      valid.filter((partition) => partition.state === "new"),
      failures,
    );
    yield* elect(
      state,
      valid.filter((partition) => partition.state === "online" || partition.state === "offline"),
      strategy,
      failures,
    );
    yield* state.slices.forEach(valid, (partition) => {
      if (failures.has(partition)) return;
      state.log("info", "Partition is online", {
        partition: nameOf(partition),
        from: partition.state,
        election: strategy,
        ...partition.leadership,
      });
      state.context.setState(partition, "online");
    });
  } else {
    for (const partition of valid) state.context.setState(partition, target);
  }
  yield* state.slices.forEach(failures, ([partition, error]) =>
    state.log(error instanceof NoEligibleLeader ? "debug" : "error", "Failed to change partition state", {
      partition: nameOf(partition),
      state: partition.state,
      target,
      error,
    }),
  );
  yield* state.batch.send();
  return failures;
}

/** Elects leaders for all new and offline partitions, except those of topics that are being deleted. */
export function* bringPartitionsOnline(state: ControllerState, topic?: string): Step<void> {
  yield* changePartitionStates(state, state.context.awaitingLeader(topic), "online");
}

/** At failover, derives each partition's state from its leader, then elects leaders where needed. */
export function* startPartitionStates(state: ControllerState): Step<void> {
  const { context } = state;
  yield* state.slices.forEach(context.partitions(), (partition) => {
    const { leadership } = partition;
    if (leadership === undefined) context.setState(partition, "new");
    else context.setState(partition, context.isOnline(partition, leadership.leader) ? "online" : "offline");
  });
  yield* findDeletedStates(state);
  yield* bringPartitionsOnline(state);
}

/** Writes the initial state: the first online replica leads. The other online ones are in sync, if the partition is new. */
function* initialize(
  state: ControllerState,
  partitions: readonly ControllerPartition[],
  failures: Map<ControllerPartition, Error>,
): Step<void> {
  const { context } = state;
  const onlineOf = (partition: ControllerPartition): number[] =>
    partition.assignment.replicas.filter((replica) => context.isOnline(partition, replica));
  const deleted = partitions.filter((each) => each.wasStateDeleted === true && onlineOf(each).length > 0);
  yield* prepareDeletedStates(state, deleted, failures);
  const initial: StateWrite[] = [];
  yield* state.slices.forEach(partitions, (partition) => {
    if (failures.has(partition)) return;
    const isNew = partition.wasStateDeleted !== true;
    const isr = isNew ? onlineOf(partition) : onlineOf(partition).slice(0, 1);
    const [leader] = isr;
    const leaderEpoch = isNew ? (state.config.firstLeaderEpoch?.(partition.topic) ?? 0) : partition.highestEpoch + 1;
    if (leader === undefined)
      failures.set(
        partition,
        new NoEligibleLeader(`none of its replicas ${partition.assignment.replicas.join(", ")} is online`),
      );
    else
      initial.push({
        partition,
        leadership: { leader, leaderEpoch, isr, zkVersion: 0, controllerEpoch: context.epoch },
      });
  });
  // The creation of a parent that exists would fail its whole transaction.
  const topics = [...new Set(initial.map(({ partition }) => partition.topic))].filter(
    (topic) => context.partition(topic, 0)?.leadership === undefined,
  );
  const parents = [
    ...topics.map((topic) => create(paths.partitions(topic), null)),
    ...initial.map(({ partition }) => create(paths.partition(partition.topic, partition.index), null)),
  ];
  const states = yield* state.slices.map(initial, ({ partition, leadership }) =>
    create(paths.partitionState(partition.topic, partition.index), encodePartitionState(leadership)),
  );
  const replies = yield* fencedGroupedWrites(state, [...parents, ...states]);
  const lost: StateWrite[] = [];
  yield* state.slices.forEach(initial, (write, index) => {
    const reply = must(replies[parents.length + index], "reply");
    if (reply.code === ZkCode.OK) begin(state, write.partition, write.leadership);
    else if (reply.code === ZkCode.NODE_EXISTS) lost.push(write);
    else failures.set(write.partition, unexpected(must(states[index], "request"), reply));
  });
  yield* adopt(state, lost, failures);
}

/** Handles state znodes that already exist. One that matches is our own write whose reply was lost; any other fails. */
function* adopt(
  state: ControllerState,
  writes: readonly StateWrite[],
  failures: Map<ControllerPartition, Error>,
): Step<void> {
  const stored = yield* readPartitionStates(writes.map(({ partition }) => partition));
  for (const [index, { partition, leadership }] of writes.entries()) {
    const found = stored[index];
    const own =
      found !== undefined &&
      !(found instanceof Error) &&
      found.controllerEpoch === leadership.controllerEpoch &&
      found.leader === leadership.leader &&
      found.leaderEpoch === leadership.leaderEpoch;
    if (own) begin(state, partition, found);
    else
      failures.set(
        partition,
        new OperationalError(
          "ERR_PARTITION_STATE",
          "its state exists in ZooKeeper, but this controller did not write it",
          { cause: found },
        ),
      );
  }
}

function begin(state: ControllerState, partition: ControllerPartition, leadership: LeaderAndIsr): void {
  state.context.setLeadership(partition, leadership);
  if (partition.wasStateDeleted !== true) return state.batch.addLeaderAndIsr(leadership.isr, partition, true);
  state.batch.addLeaderAndIsr(partition.assignment.replicas, partition, false);
  state.log("warn", "Elected a leader for a partition whose state was deleted: acknowledged records may be lost", {
    partition: nameOf(partition),
    ...leadership,
    action: 'Run "odradek set-aside list" on the servers of its other replicas, once they are in sync',
  });
}

/** Reads the states, elects leaders and writes them. Retries partitions whose state changed concurrently. */
function* elect(
  state: ControllerState,
  partitions: readonly ControllerPartition[],
  strategy: ElectionStrategy,
  failures: Map<ControllerPartition, Error>,
): Step<void> {
  const { context } = state;
  // Kept across retries: a write whose reply was lost looks like a conflict, and its repetition like a clean election.
  const outOfSync = new Map<ControllerPartition, { readonly leader: number; readonly formerIsr: readonly number[] }>();
  for (let remaining = partitions; remaining.length > 0;) {
    const current = yield* readUsableStates(remaining, failures);
    const unclean = strategy === "offline" ? yield* readUncleanAllowed(state, current, failures) : new Set<string>();
    const conditions = strategy === "demotion" ? yield* readConsent(state, current, failures) : [];
    const writes: StateWrite[] = [];
    const recipients = new Map<ControllerPartition, readonly number[]>();
    yield* state.slices.forEach(current, ([partition, leadership]) => {
      if (failures.has(partition)) return;
      const outcome = elections[strategy](context, partition, leadership, unclean.has(partition.topic));
      if (outcome.leadership === undefined) {
        failures.set(
          partition,
          new NoEligibleLeader(
            `no eligible leader (${strategy} election): replicas ${partition.assignment.replicas.join(", ")}, ` +
              `ISR ${leadership.isr.join(", ")}`,
          ),
        );
        return;
      }
      const { leader } = outcome.leadership;
      if (!leadership.isr.includes(leader) && strategy !== "renewal")
        outOfSync.set(partition, { leader, formerIsr: leadership.isr });
      else if (leadership.leader !== leader) outOfSync.delete(partition);
      writes.push({ partition, leadership: outcome.leadership });
      recipients.set(partition, outcome.recipients);
    });
    yield* recordUncleanElections(
      state,
      writes.filter(({ partition }) => outOfSync.has(partition)),
      current,
    );
    const isPlanned = strategy === "preferred" || strategy === "controlledShutdown";
    const { ready, kept } = isPlanned
      ? yield* prepareMoves(state, writes, strategy === "preferred")
      : { ready: writes, kept: [] };
    for (const partition of kept) failures.set(partition, new NoEligibleLeader(PREFERRED_IS_BEHIND));
    const { written, failed, retry } = yield* writePartitionStates(state, ready, conditions);
    yield* state.slices.forEach(written, ({ partition, leadership }) => {
      context.setLeadership(partition, leadership);
      state.batch.addLeaderAndIsr(recipients.get(partition) ?? [], partition, false);
      const election = outOfSync.get(partition);
      if (election?.leader !== leadership.leader) return;
      state.uncleanElections.add(nameOf(partition), leadership.leaderEpoch);
      state.log("warn", "Unclean leader election: acknowledged records may be lost", {
        partition: nameOf(partition),
        ...election,
        reason: strategy === "unclean" ? "an administrator requested it" : "unclean.leader.election.enable is true",
        action: "Keep the disks of the former ISR: see docs/operate/alerts.md#odradekuncleanelection",
      });
    });
    for (const { partition, error } of failed) failures.set(partition, error);
    remaining = retry;
  }
}

/** The new leaders then skip the offsets that the lost records may have had. */
function* recordUncleanElections(
  state: ControllerState,
  writes: readonly StateWrite[],
  current: ReadonlyMap<ControllerPartition, LeaderAndIsr>,
): Step<void> {
  const unclean = writes.flatMap(({ partition, leadership }) => {
    const { isr, leaderEpoch: afterEpoch } = must(current.get(partition), "the partition's state");
    return isr.includes(leadership.leader) ? [] : { topic: partition.topic, partition: partition.index, afterEpoch };
  });
  const loss = { cause: "unclean-election", timeMs: state.nowMs, knownEnd: 0, margin: undefined } as const;
  yield* changeLossRecords(unclean, (record, { afterEpoch }) =>
    withPendingLoss(record, { ...loss, afterEpoch, abortsTransactions: true, holes: [] }),
  );
}

function* readUsableStates(
  partitions: readonly ControllerPartition[],
  failures: Map<ControllerPartition, Error>,
): Step<Map<ControllerPartition, LeaderAndIsr>> {
  const usable = new Map<ControllerPartition, LeaderAndIsr>();
  const stored = yield* readPartitionStates(partitions);
  for (const [index, partition] of partitions.entries()) {
    const found = stored[index];
    if (found === undefined)
      failures.set(
        partition,
        new OperationalError(
          "ERR_PARTITION_STATE",
          `the partition is ${partition.state} but has no state in ZooKeeper`,
        ),
      );
    else if (found instanceof Error) failures.set(partition, found);
    else usable.set(partition, found);
  }
  return usable;
}

/**
 * Fails the partitions that a leader with a fault keeps by now. Returns the conditions under which the others may move:
 * once a leader has written another report, it may acknowledge records that its followers lack.
 */
function* readConsent(
  { context }: ControllerState,
  current: ReadonlyMap<ControllerPartition, LeaderAndIsr>,
  failures: Map<ControllerPartition, Error>,
): Step<ZkCheck[]> {
  const conditions: ZkCheck[] = [];
  const byLeader = Map.groupBy([...current], ([, { leader }]) => String(leader));
  for (const { id, epoch } of context.faults.reports) {
    const led = byLeader.get(String(id));
    if (led === undefined) continue;
    const path = paths.health(id, epoch);
    const request = getData(path);
    const { data, stat } = expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
    const keeps = stat === undefined ? "all" : decodeObservations(path, data).keeps;
    if (stat !== undefined) conditions.push({ op: "check", path, version: stat.version });
    for (const [partition] of led) {
      const named = { topic: partition.topic, partition: partition.index };
      if (faultOf(context.faults, id, named) !== undefined && hasPartition(keeps, named))
        failures.set(partition, new NoEligibleLeader(`broker ${id} keeps the partition`));
    }
  }
  return conditions;
}

/** Of the topics with a partition that has no online in-sync replica, returns those that allow unclean election. */
function* readUncleanAllowed(
  state: ControllerState,
  current: ReadonlyMap<ControllerPartition, LeaderAndIsr>,
  failures: Map<ControllerPartition, Error>,
): Step<Set<string>> {
  const { context, config } = state;
  const withoutIsr: ControllerPartition[] = [];
  for (const [partition, { isr }] of current)
    if (!isr.some((replica) => context.isOnline(partition, replica))) withoutIsr.push(partition);
  const byTopic = Map.groupBy(withoutIsr, ({ topic }) => topic);
  const allowed = new Set<string>();
  const read = (topic: string): ZkRequest => getData(paths.config("topics", topic));
  yield* sendEach([...byTopic.keys()], read, (topic, reply, request) => {
    try {
      expectCode(request, reply, ZkCode.NO_NODE);
      const own = decodeConfig(paths.config("topics", topic), reply.data).get("unclean.leader.election.enable");
      if (own === undefined ? config.uncleanLeaderElectionEnable : own.trim().toLowerCase() === "true")
        allowed.add(topic);
    } catch (error) {
      for (const partition of byTopic.get(topic) ?? []) failures.set(partition, toError(error));
    }
  });
  return allowed;
}
