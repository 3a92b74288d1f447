import { InvalidArgumentError, type Command } from "commander";
import type { Admin } from "../../../admin/admin.ts";
import { Mover, type Progress } from "../../../admin/rebalance/execute.ts";
import type { Goal } from "../../../admin/rebalance/plan.ts";
import { moveToGoal, THROTTLE_DEFAULT, THROTTLE_MIN, type Executed } from "../../../admin/rebalance/reach.ts";
import { parseRate } from "../../../lib/text/size.ts";
import { counted, sizeText } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { planLines } from "../../print/plan.ts";
import type { ClusterOptions } from "../cluster-command.ts";
import { ProgressBar } from "../progress-bar.ts";
import { planFor } from "../../../admin/rebalance/survey.ts";

/** What `rebalance` and `topics alter --replication-factor` share. */

export interface MoveOptions extends ClusterOptions {
  /** In bytes per second; false after --no-throttle. */
  readonly throttle?: number | false;
  readonly ignoreRacks?: boolean;
}

export function addMoveOptions(command: Command): Command {
  return command
    .option("--throttle <rate>", "bytes per second that each broker may copy, such as 500K or 1G (default: 50M)", rate)
    .option("--no-throttle", "copy at full speed")
    .option("--ignore-racks", "place replicas without regard to broker.rack");
}

export function rate(text: string): number {
  const value = parseRate(text);
  if (value === undefined || value < THROTTLE_MIN)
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
  const progress = new ProgressBar(human);
  const afterBar = (write: AdminIo["out"]) => (line: string) => {
    progress.stop();
    write(line);
  };
  const mover = new Mover(admin, {
    bytesPerSecond: throttle === false ? undefined : throttle,
    timeoutMs,
    onProgress: (state) => showMoves(progress, state),
    onNotice: afterBar(io.err),
  });
  try {
    return await work(mover, afterBar(human.out));
  } finally {
    progress.stop();
  }
}

/** Prints the plan that `reachGoal` would carry out. */
export function previewGoal(admin: Admin, goal: Goal, options: MoveOptions, io: AdminIo): Promise<void> {
  return withMover(admin, options, io, async (mover, say) => {
    const plan = planFor(await mover.survey(), goal, { ignoreRacks: options.ignoreRacks === true });
    for (const line of planLines(plan)) say(line);
  });
}

/** Waits for the moves in progress, then plans and carries out what remains. */
export function reachGoal(admin: Admin, goal: Goal, options: MoveOptions, io: AdminIo): Promise<Executed> {
  const { throttle = THROTTLE_DEFAULT, ignoreRacks = false } = options;
  return withMover(admin, options, io, async (mover, say) => {
    const executed = await moveToGoal(mover, goal, {
      ignoreRacks,
      onWaiting: (moves) =>
        say(`Waiting for ${counted(moves.length, "move")} in progress. odradek rebalance --cancel cancels.`),
      onPlan: (plan) => {
        if (options.json !== true) for (const line of planLines(plan)) say(line);
        if (plan.moves.length === 0) return;
        say(throttle === false ? "Moving without a throttle." : `Moving at up to ${sizeText(throttle)}/s per broker.`);
        say("The moves go on if this command stops: run it again to finish, or odradek rebalance --cancel.");
      },
      onMore: (moves) => say(`Also moving ${counted(moves.length, "new partition")}.`),
    });
    if (executed.leadersElected > 0) say(`Elected ${counted(executed.leadersElected, "preferred leader")}.`);
    return executed;
  });
}

function showMoves(bar: ProgressBar, { movesDone, moves, bytesDone, bytes, waitingFor }: Progress): void {
  const text =
    `${movesDone} of ${moves} partitions, ${sizeText(bytesDone)} of ${sizeText(bytes)}` +
    (waitingFor.length === 0 ? "" : `; waiting for broker ${waitingFor.join(", ")}, which is down`);
  bar.show(bytes > 0 ? bytesDone / bytes : movesDone / moves, text, movesDone >= moves);
}
