import { InvalidArgumentError, Option, type Command } from "commander";
import type { Admin } from "../../../admin/admin.ts";
import type { Goal, Plan } from "../../../admin/rebalance/plan.ts";
import { planFor, requireNoHiddenReplicas } from "../../../admin/rebalance/survey.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { planLines } from "../../print/plan.ts";
import { clusterCommand, withCluster, type RunAdmin } from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { addMoveOptions, reachGoal, withMover, type MoveOptions } from "./moves.ts";
import { dryRunOption, isConfirmed, withDryRun, type DryRunOptions } from "../../options/dry-run.ts";

export interface RebalanceOptions extends MoveOptions, DryRunOptions {
  readonly execute?: boolean;
  readonly cancel?: boolean;
  readonly drain?: readonly number[];
}

const BROKER_ID_MAX = 0x7fff_ffff;

export function rebalance(options: RebalanceOptions, io: AdminIo): Promise<number> {
  const goal: Goal = options.drain === undefined ? { kind: "balance" } : { kind: "drain", brokers: options.drain };
  return withCluster(options, io, async (admin) => {
    if (options.cancel === true) await cancel(admin, options, io);
    else await (isConfirmed(options) ? execute : preview)(admin, goal, options, io);
    return ExitCode.ok;
  });
}

async function preview(admin: Admin, goal: Goal, options: RebalanceOptions, io: AdminIo): Promise<void> {
  const survey = await withMover(admin, options, io, (mover) => mover.survey());
  const plan = planFor(survey, goal, { ignoreRacks: options.ignoreRacks === true });
  warnOfUnknownBrokers(plan, options, io);
  const { moving } = survey;
  if (options.json === true) return io.out(JSON.stringify({ executed: false, ...plan, inProgress: moving }));
  if (moving.length > 0) io.out(`${counted(moving.length, "move")} in progress. This is the plan for afterwards:`);
  for (const line of planLines(plan)) io.out(line);
  if (plan.moves.length + moving.length > 0)
    io.out(
      options.dryRun === true
        ? "Use --execute without --dry-run to carry this out."
        : "Add --execute to carry this out.",
    );
}

async function execute(admin: Admin, goal: Goal, options: RebalanceOptions, io: AdminIo): Promise<void> {
  const result = await reachGoal(admin, goal, options, io);
  await requireNoHiddenReplicas(admin.client, options.drain ?? []);
  warnOfUnknownBrokers(result, options, io);
  if (options.json === true) return io.out(JSON.stringify({ executed: true, ...result }));
  if (options.drain === undefined) return io.out("The cluster is balanced.");
  for (const { id } of result.brokers.filter((broker) => options.drain?.includes(broker.id)))
    io.out(`Broker ${id} holds no replicas. Stop it before a new topic is placed on it.`);
}

async function cancel(admin: Admin, options: RebalanceOptions, io: AdminIo): Promise<void> {
  const { dryRun = false } = options;
  const moves = await withMover(admin, options, io, async (mover) =>
    dryRun ? (await mover.survey()).moving : mover.cancel(),
  );
  const cancelled = moves.map(({ topic, partition }) => ({ topic, partition }));
  if (options.json === true) io.out(JSON.stringify(withDryRun({ cancelled }, options)));
  else
    io.out(
      moves.length === 0
        ? "No move is in progress."
        : `${dryRun ? "Would cancel" : "Cancelled"} ${counted(moves.length, "move")}.`,
    );
}

/** No error, because a dead broker is unknown once it has been drained. */
function warnOfUnknownBrokers({ brokers }: Plan, { drain = [] }: RebalanceOptions, { err }: AdminIo): void {
  const ids = brokers.map(({ id }) => id);
  for (const id of drain.filter((one) => !ids.includes(one)))
    err(`Broker ${id} is not running and holds no replicas. The cluster's brokers are ${ids.join(", ")}.`);
}

function brokerIds(text: string, before: readonly number[] | undefined): readonly number[] {
  const ids = text.split(",").map(Number);
  if (!/^\d+(?:,\d+)*$/.test(text) || ids.some((id) => id > BROKER_ID_MAX))
    throw new InvalidArgumentError("expected a broker id, or several with commas between them.");
  return [...new Set([...(before ?? []), ...ids])];
}

export function addRebalance(program: Command, directory: string, run: RunAdmin): void {
  const description = "plan the moves that even out replicas, leaders and bytes, or that empty a broker";
  addMoveOptions(clusterCommand(program, "rebalance", description, directory))
    .option("--drain <broker,...>", "move all replicas off these brokers, and no others", brokerIds)
    .option("--execute", "carry out the plan, after any moves in progress")
    .addOption(dryRunOption())
    .addOption(
      new Option("--cancel", "cancel all moves in progress").conflicts(["execute", "drain", "throttle", "ignoreRacks"]),
    )
    .action((options: RebalanceOptions) => run((io) => rebalance(options, io)));
}
