import { InvalidArgumentError, type Command } from "commander";
import type { Admin } from "../../admin/admin.ts";
import { counted, sizeText } from "../../admin/doctor/wording.ts";
import { Mover } from "../../admin/rebalance/execute.ts";
import type { Goal, Move, Plan } from "../../admin/rebalance/plan.ts";
import { planFor, type Survey } from "../../admin/rebalance/survey.ts";
import type { AdminIo } from "../admin-session.ts";
import { planLines } from "../print/plan.ts";
import type { ClusterOptions } from "./cluster-command.ts";
import { MoveProgress } from "./move-progress.ts";

/** What `rebalance` and `topics alter --replication-factor` share. */

export interface MoveOptions extends ClusterOptions {
  /** In bytes per second; false after --no-throttle. */
  readonly throttle?: number | false;
  readonly ignoreRacks?: boolean;
}

export interface Executed extends Plan {
  /** The moves that were in progress at the start. */
  readonly inProgress: readonly Move[];
  readonly leadersElected: number;
}

const THROTTLE_DEFAULT = 50 * 1024 ** 2;
const THROTTLE_MIN = 1024;

export function addMoveOptions(command: Command): Command {
  return command
    .option("--throttle <rate>", "bytes per second that each broker may copy, such as 500K or 1G (default: 50M)", rate)
    .option("--no-throttle", "copy at full speed")
    .option("--ignore-racks", "place replicas without regard to broker.rack");
}

function rate(text: string): number {
  const [, digits, unit = ""] = /^(\d+)([KMG])?$/.exec(text.toUpperCase()) ?? [];
  const value = Number(digits) * 1024 ** ["", "K", "M", "G"].indexOf(unit);
  if (!Number.isSafeInteger(value) || value < THROTTLE_MIN)
    throw new InvalidArgumentError("expected bytes per second, at least 1K and below 2^53, such as 500K, 50M or 1G.");
  return value;
}

/** Runs `work` with a mover that reports to the user, on the standard error if the output is JSON. */
export async function withMover<T>(
  admin: Admin,
  options: MoveOptions,
  io: AdminIo,
  work: (mover: Mover, say: (line: string) => void) => Promise<T>,
): Promise<T> {
  const { throttle = THROTTLE_DEFAULT, timeout: timeoutMs } = options;
  const human = options.json === true ? { ...io, out: io.err, terminal: undefined } : io;
  const progress = new MoveProgress(human);
  const afterBar = (write: AdminIo["out"]) => (line: string) => {
    progress.stop();
    write(line);
  };
  const mover = new Mover(admin, {
    bytesPerSecond: throttle === false ? undefined : throttle,
    timeoutMs,
    onProgress: (state) => progress.show(state),
    onNotice: afterBar(io.err),
  });
  try {
    return await work(mover, afterBar(human.out));
  } finally {
    progress.stop();
  }
}

/** Waits for the moves in progress, then plans and carries out what remains. */
export function reachGoal(admin: Admin, goal: Goal, options: MoveOptions, io: AdminIo): Promise<Executed> {
  const { throttle = THROTTLE_DEFAULT, ignoreRacks = false } = options;
  return withMover(admin, options, io, async (mover, say) => {
    let survey = await mover.survey();
    const inProgress = survey.moving;
    while (survey.moving.length > 0) {
      say(`Waiting for ${counted(survey.moving.length, "move")} in progress. odradek rebalance --cancel cancels.`);
      await mover.resume(survey.moving);
      survey = await mover.survey();
    }
    const planOrGiveUp = async (from: Survey): Promise<Plan> => {
      try {
        return planFor(from, goal, { ignoreRacks });
      } catch (error) {
        await mover.removeThrottle();
        throw error;
      }
    };
    const plan = await planOrGiveUp(survey);
    if (options.json !== true) for (const line of planLines(plan)) say(line);
    if (plan.moves.length > 0) {
      say(throttle === false ? "Moving without a throttle." : `Moving at up to ${sizeText(throttle)}/s per broker.`);
      say("The moves go on if this command stops: run it again to finish, or odradek rebalance --cancel.");
    }
    const done: Move[] = [];
    for (let { moves } = plan; moves.length > 0;) {
      await mover.run(moves);
      done.push(...moves);
      // A topic that was created meanwhile may have replicas on a drained broker.
      moves = goal.kind === "drain" ? (await planOrGiveUp(await mover.survey())).moves : [];
      if (moves.length > 0) say(`Also moving ${counted(moves.length, "new partition")}.`);
    }
    await mover.removeThrottle();
    const leadersElected = await mover.electLeaders(goal.kind === "replication-factor" ? goal.topic : undefined);
    if (leadersElected > 0) say(`Elected ${counted(leadersElected, "preferred leader")}.`);
    return { ...plan, moves: done, inProgress, leadersElected };
  });
}
