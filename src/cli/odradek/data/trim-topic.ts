import { Option, type Command } from "commander";
import { partitionName } from "../../../admin/partitions.ts";
import { executeTrim, planTrim, surveyTrim, type TrimPoint, type TrimStep } from "../../../admin/trim.ts";
import { errorName } from "../../../kafka/protocol/error-codes.ts";
import { UsageError } from "../../../lib/error.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { printAdvice } from "../../io/advice.ts";
import { ExitCode } from "../../io/command-io.ts";
import { dryRunOption } from "../../options/dry-run.ts";
import { zonedTimeOrAgo } from "../../options/quantities.ts";
import { clusterCommand, wholeNumber, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { confirmHarm, yesOption, type HarmOptions } from "./harm.ts";

interface TrimOptions extends ClusterOptions, HarmOptions {
  readonly before?: number;
  readonly beforeOffset?: number;
  readonly all?: boolean;
  readonly partition?: number;
}

function trimTopic(topic: string, options: TrimOptions, io: AdminIo): Promise<number> {
  const { dryRun = false, json = false } = options;
  const request = { topic, partition: options.partition, before: pointOf(options) };
  return withCluster(options, io, async (admin) => {
    const { obstacles, steps } = planTrim(request, await surveyTrim(admin, request));
    const starts = new Map(steps.map(({ partition, newStartOffset }) => [partition, newStartOffset]));
    if (obstacles.length === 0) await confirmHarm(admin, [{ kind: "trim", topic, starts }], options, io);
    const executed = !dryRun && obstacles.length === 0;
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

const CAUSES: Readonly<Record<string, string>> = {
  POLICY_VIOLATION: ". Its cleanup.policy must include delete, and it must not have odradek.protected=true",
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
  clusterCommand(topics, "trim <name>", "delete the records before a time or an offset", directory)
    .option("--before <time>", "a time, such as 2026-11-22T14:05Z, or how long ago, such as 7d", zonedTimeOrAgo)
    .addOption(new Option("--before-offset <n>", "the first offset to keep").argParser(wholeNumber).conflicts("before"))
    .addOption(new Option("--all", "delete every record, and keep the topic").conflicts(["before", "beforeOffset"]))
    .option("-p, --partition <n>", "only this partition", wholeNumber)
    .addOption(dryRunOption())
    .addOption(yesOption())
    .action((name: string, options: TrimOptions) => run((io) => trimTopic(name, options, io)));
}
