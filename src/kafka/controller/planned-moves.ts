import { Backoff } from "../../host/wait.ts";
import { must } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { decodeMove, encodeMove, type MoveAnswer } from "../znodes/moves.ts";
import { hasPartition, partitionSetOf } from "../znodes/partition-set.ts";
import { paths } from "../znodes/paths.ts";
import { getData, sendAll, setData, ZkCode, type Step, type ZkReply } from "../znodes/requests.ts";
import type { ControllerContext, ControllerPartition } from "./context.ts";
import type { ControllerState } from "./state.ts";
import type { StateWrite } from "./zookeeper.ts";

/** Lets the followers of a working leader copy its acks=1 records before it is replaced. See docs/internals/failover.md. */

/** Twice as long as a leader waits for its followers. */
const ANSWER_MS_MAX = 2000;
const POLL_MS_MAX = 50;

interface AskedLeader {
  readonly id: number;
  readonly path: string;
}

export interface PreparedMoves {
  readonly ready: readonly StateWrite[];
  /** The partitions that keep their leader, because the preferred replica is behind. Empty except in a preferred election. */
  readonly kept: readonly ControllerPartition[];
}

/** Call just before writing the states. A write may come back with another leader, if its own is behind. */
export function* prepareMoves(
  state: ControllerState,
  writes: readonly StateWrite[],
  isPreferred: boolean,
): Step<PreparedMoves> {
  const answers = yield* awaitAnswers(state, yield* askLeaders(state, writes, isPreferred));
  const ready: StateWrite[] = [];
  const kept: ControllerPartition[] = [];
  for (const write of writes) {
    const answer = answers.get(replacedLeader(write));
    if (answer === undefined) ready.push(write);
    else if (!isPreferred) ready.push(avoiding(state.context, write, answer.behind));
    else if (hasPartition(answer.keeps, named(write))) kept.push(write.partition);
    else ready.push(write);
  }
  return { ready, kept };
}

/** -1 if the write replaces no leader. */
function replacedLeader({ partition, leadership }: StateWrite): number {
  const leader = partition.leadership?.leader ?? -1;
  return leader === leadership.leader ? -1 : leader;
}

function named({ partition }: StateWrite): TopicPartition {
  return { topic: partition.topic, partition: partition.index };
}

/** Returns the leaders that have got the request. Apache's have no znode for it. */
function* askLeaders(state: ControllerState, writes: readonly StateWrite[], isPreferred: boolean): Step<AskedLeader[]> {
  const leaders = [...Map.groupBy(writes, replacedLeader)].flatMap(([id, moves]) => {
    const epoch = state.context.brokers.get(id)?.epoch;
    if (epoch === undefined) return [];
    const data = encodeMove({ kind: "request", partitions: partitionSetOf(moves.map(named)), isPreferred });
    return [{ id, path: paths.moves(id, epoch), data }];
  });
  const replies = yield* sendAll(leaders.map(({ path, data }) => setData(path, data)));
  const asked = leaders.filter((_, index) => replies[index]?.code === ZkCode.OK);
  const brokers = leaders.filter((leader) => !asked.includes(leader)).map(({ id }) => id);
  if (brokers.length > 0) state.log("info", "Moving leaders that cannot be told beforehand", { brokers });
  return asked;
}

/** It polls, because a watch would fire as another event, which cannot run before this one ends. */
function* awaitAnswers(state: ControllerState, leaders: readonly AskedLeader[]): Step<Map<number, MoveAnswer>> {
  const answers = new Map<number, MoveAnswer>();
  const backoff = new Backoff(2, POLL_MS_MAX);
  let silent = leaders;
  for (let sleptMs = 0; silent.length > 0 && sleptMs < ANSWER_MS_MAX;) {
    const ms = backoff.next();
    sleptMs += ms;
    state.effects.push({ kind: "sleep", ms });
    const replies = yield* sendAll(silent.map(({ path }) => getData(path)));
    silent = silent.filter(({ id, path }, index) => {
      const reply = must(replies[index], "reply");
      const answer = answerIn(path, reply);
      if (answer !== undefined) answers.set(id, answer);
      return answer === undefined && reply.code === ZkCode.OK;
    });
  }
  const brokers = leaders.map(({ id }) => id).filter((id) => !answers.has(id));
  if (brokers.length > 0)
    state.log("warn", "Moving leaders that do not answer; their last acks=1 records may be lost", { brokers });
  return answers;
}

function answerIn(path: string, { data }: ZkReply): MoveAnswer | undefined {
  try {
    const message = decodeMove(path, data);
    return message?.kind === "answer" ? message : undefined;
  } catch (error) {
    if (errorCode(error) === "ERR_ZNODE") return undefined;
    throw error;
  }
}

/** Replaces a successor that is behind with one that is not, if the new ISR has one. */
function avoiding(context: ControllerContext, write: StateWrite, behind: readonly number[]): StateWrite {
  const { partition, leadership } = write;
  if (!behind.includes(leadership.leader)) return write;
  const leader = leadership.isr.find((id) => !behind.includes(id) && context.isOnline(partition, id));
  return leader === undefined ? write : { partition, leadership: { ...leadership, leader } };
}
