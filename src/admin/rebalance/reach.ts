import { pushAll } from "../../lib/collections/lists.ts";
import type { Mover } from "./execute.ts";
import type { Goal, Move, Plan } from "./plan.ts";
import { planFor, type LayoutWithMoves } from "./survey.ts";

export interface Executed extends Plan {
  /** The moves that were in progress at the start. */
  readonly inProgress: readonly Move[];
  readonly leadersElected: number;
}

export interface GoalOptions {
  readonly ignoreRacks: boolean;
  /** Called before waiting for moves that were already in progress. */
  readonly onWaiting: (moves: readonly Move[]) => void;
  readonly onPlan: (plan: Plan) => void;
  /** Called with the moves of partitions that were created during a drain. */
  readonly onMore: (moves: readonly Move[]) => void;
}

/** In bytes per second. */
export const THROTTLE_DEFAULT: number = 50 * 1024 ** 2;
export const THROTTLE_MIN = 1024;

/** Waits for the moves in progress, then plans and carries out what remains, and removes the throttle. */
export async function moveToGoal(mover: Mover, goal: Goal, options: GoalOptions): Promise<Executed> {
  let survey = await mover.survey();
  const inProgress = survey.moving;
  while (survey.moving.length > 0) {
    options.onWaiting(survey.moving);
    await mover.resume(survey.moving);
    survey = await mover.survey();
  }
  const planOrGiveUp = async (from: LayoutWithMoves): Promise<Plan> => {
    try {
      return planFor(from, goal, options);
    } catch (error) {
      await mover.removeThrottle();
      throw error;
    }
  };
  const plan = await planOrGiveUp(survey);
  options.onPlan(plan);
  const done: Move[] = [];
  for (let { moves } = plan; moves.length > 0;) {
    await mover.run(moves);
    pushAll(done, moves);
    // A topic that was created meanwhile may have replicas on a drained broker.
    moves = goal.kind === "drain" ? (await planOrGiveUp(await mover.survey())).moves : [];
    if (moves.length > 0) options.onMore(moves);
  }
  await mover.removeThrottle();
  const leadersElected = await mover.electLeaders(goal.kind === "replication-factor" ? goal.topic : undefined);
  return { ...plan, moves: done, inProgress, leadersElected };
}
