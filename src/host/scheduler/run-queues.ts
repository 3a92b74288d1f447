import type { ChargedQueue } from "./charged-queue.ts";
import type { NextTurnQueue } from "./next-turn-queue.ts";
import type { RoundRobinQueue } from "./round-robin-queue.ts";
import type { SlicedQueue } from "./sliced-queue.ts";
import type { WORK_KINDS, WorkKind } from "./work-kinds.ts";

interface QueueByDiscipline {
  sliced: SlicedQueue;
  charged: ChargedQueue;
  roundRobin: RoundRobinQueue;
  nextTurn: NextTurnQueue;
  selfPaced: undefined;
}

/** The queue of each kind of work. */
export type RunQueues = {
  readonly [Kind in WorkKind]: QueueByDiscipline[(typeof WORK_KINDS)[Kind]["discipline"]];
};
