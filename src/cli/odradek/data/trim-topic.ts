import { Option, type Command } from "commander";
import type { Admin } from "../../../admin/admin.ts";
import { partitionName } from "../../../admin/partitions.ts";
import {
  executeTrim,
  planTrim,
  surveyTrim,
  type TrimPoint,
  type TrimRequest,
  type TrimStep,
} from "../../../admin/trim.ts";
import { errorName } from "../../../kafka/protocol/error-codes.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { UsageError } from "../../../lib/error.ts";
import { lacksZone } from "../../../lib/text/time.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { printAdvice } from "../../io/advice.ts";
import { ExitCode } from "../../io/command-io.ts";
import { dryRunOption, type DryRunOptions } from "../../options/dry-run.ts";
import { timeOrAgo } from "../../options/quantities.ts";
import { asLocalTime, localTimeText } from "../../options/time-notices.ts";
import { clusterCommand, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { wholeNumber } from "./consume.ts";

const PAUSE_SECONDS = 10;

interface TrimOptions extends ClusterOptions, DryRunOptions {
  readonly before?: number;
  readonly isZoneAssumed: boolean;
  readonly beforeOffset?: number;
  readonly all?: boolean;
  readonly partition?: number;
}

function trimTopic(topic: string, options: TrimOptions, io: AdminIo): Promise<number> {
  const { dryRun = false, json = false } = options;
  const request = { topic, partition: options.partition, before: pointOf(options) };
  return withCluster(options, io, async (admin) => {
    const { obstacles, steps } = planTrim(request, await surveyTrim(admin, request));
    const executed = !dryRun && obstacles.length === 0;
    const mayPause = executed && options.isZoneAssumed && io.terminal !== undefined;
    if (mayPause) await pauseIfLocalDeletesLess(admin, request, steps, io);
    const failures = executed ? await executeTrim(admin, steps, options.timeout) : new Map<number, number>();
    const partitions = steps.map((step) => {
      const code = failures.get(step.partition);
      return { ...step, error: code === undefined ? undefined : errorName(code) };
    });
    if (json) io.out(JSON.stringify({ executed, obstacles, partitions }));
    for (const obstacle of obstacles) io.err(`nothing was deleted: ${obstacle}`);
    for (const step of partitions) {
      if (step.error !== undefined)
        io.err(`failed to trim ${partitionName(step)}: ${step.error}${CAUSES[step.error] ?? ""}`);
      else if (!json) io.out(`${partitionName(step)}: ${stepText(step, dryRun)}`);
    }
    printAdvice(io, [...failures.values()].map(errorName));
    return obstacles.length + failures.size > 0 ? ExitCode.failed : ExitCode.ok;
  });
}

/** It asks no question, because a script may run on a terminal too. */
async function pauseIfLocalDeletesLess(
  admin: Admin,
  request: TrimRequest,
  steps: readonly TrimStep[],
  io: AdminIo,
): Promise<void> {
  const { before } = request;
  if (before.kind !== "time") return;
  const localMs = Math.max(0, asLocalTime(before.ms));
  if (localMs >= before.ms) return;
  const local = { ...request, before: { ...before, ms: localMs } };
  const inUtc = deletedOffsets(steps);
  const inLocal = deletedOffsets(planTrim(local, await surveyTrim(admin, local)).steps);
  if (inLocal >= inUtc) return;
  io.err(`as UTC:        --before ${new Date(before.ms).toISOString()} deletes ${counted(inUtc, "offset")}`);
  io.err(`as local time: --before ${localTimeText(localMs)} would delete ${counted(inLocal, "offset")}`);
  io.err(`going on with UTC in ${PAUSE_SECONDS} s: press Ctrl-C to delete nothing`);
  await admin.client.pause(PAUSE_SECONDS * 1000);
}

function deletedOffsets(steps: readonly TrimStep[]): number {
  return sumOf(steps, ({ startOffset, newStartOffset }) => newStartOffset - startOffset);
}

const CAUSES: Readonly<Record<string, string>> = {
  POLICY_VIOLATION: ". The topic is compacted: its cleanup.policy must include delete",
  REQUEST_TIMED_OUT: ". Some replicas may have deleted the records already: run the command again",
};

function pointOf({ before, beforeOffset, all }: TrimOptions): TrimPoint {
  if (before !== undefined) return { kind: "time", ms: before };
  if (beforeOffset !== undefined) return { kind: "offset", offset: beforeOffset };
  if (all === true) return { kind: "end" };
  throw new UsageError("say what to delete: give --before TIME, --before-offset N or --all");
}

function stepText({ startOffset, newStartOffset, endOffset }: TrimStep, dryRun: boolean): string {
  if (newStartOffset === startOffset) return `nothing to delete, it starts at offset ${startOffset}`;
  const left = newStartOffset === endOffset ? "no records" : `${newStartOffset} to ${endOffset - 1}`;
  return `${dryRun ? "would delete" : "deleted"} offsets ${startOffset} to ${newStartOffset - 1}, leaving ${left}`;
}

export function addTrim(topics: Command, directory: string, run: RunAdmin): void {
  let isZoneAssumed = false;
  clusterCommand(topics, "trim <name>", "delete the records before a time or an offset", directory)
    .option("--before <time>", "a time (default zone: UTC), or how long ago, such as 7d", timeOrAgo)
    .addOption(new Option("--before-offset <n>", "the first offset to keep").argParser(wholeNumber).conflicts("before"))
    .addOption(new Option("--all", "delete every record, and keep the topic").conflicts(["before", "beforeOffset"]))
    .option("-p, --partition <n>", "only this partition", wholeNumber)
    .addOption(dryRunOption())
    .on("option:before", (text: string) => (isZoneAssumed = lacksZone(text)))
    .action((name: string, options: TrimOptions) => run((io) => trimTopic(name, { ...options, isZoneAssumed }, io)));
}
