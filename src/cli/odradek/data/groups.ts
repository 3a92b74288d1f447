import type { Command } from "commander";
import { parseResetPlan } from "../../../admin/csv.ts";
import { listGroups, resetGroup, unlistedPartitions, type ResetScope } from "../../../admin/groups.ts";
import { warningText, type ResetScenario } from "../../../admin/reset-plan.ts";
import { listZooKeeperGroups } from "../../../admin/zookeeper/groups.ts";
import type { ListedGroup } from "../../../kafka/client/admin/group-admin.ts";
import { USER_FILE_BYTES_MAX } from "../../../host/disk.ts";
import { errorCode, isOperational, toError, UsageError } from "../../../lib/error.ts";
import { decodeText } from "../../../lib/text/text-file.ts";
import { exactJson } from "../../../lib/text/long-text.ts";
import { printText, type AdminIo } from "../../connection/admin-session.ts";
import { resetScenario, SCENARIO_FLAGS } from "../../options/reset-scenario.ts";
import { groupStates, groupTypes, offsetMoves } from "../../print/groups.ts";
import { clusterCommand, collect, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { configureGroup, type ConfigureGroupOptions } from "./configure-group.ts";
import { deleteNamedGroups, type DeleteGroupsOptions } from "./delete-groups.ts";
import { describeGroups, type DescribeGroupsOptions } from "./describe-groups.ts";
import { addRestoreOffsetsOptions, restoreGroupOffsets, type GroupOffsetsOptions } from "./restore-offsets.ts";
import { retryJobs, type RetryJobsOptions } from "./retry-jobs.ts";
import { ExitCode } from "../../io/command-io.ts";
import { TIME_EXAMPLES } from "../../options/quantities.ts";
import { parsePrintedDuration } from "../../../lib/text/duration.ts";
import { parseTimeOrAgo } from "../../../lib/text/time.ts";
import { printAdvice } from "../../io/advice.ts";
import { counted } from "../../../lib/text/wording.ts";
import { parseLocalTime, zoneProblem } from "../../options/local-time.ts";
import { timeNotices } from "../../options/time-notices.ts";
import { DRY_RUN_NOTE, dryRunOption, isConfirmed, type DryRunOptions } from "../../options/dry-run.ts";
import {
  addZooKeeperGroupOptions,
  noteGroupsInZooKeeper,
  noteUnlistedGroups,
  readGroups,
  type ZooKeeperGroupOptions,
} from "./zookeeper-groups.ts";

export interface ListGroupsOptions extends ZooKeeperGroupOptions {
  readonly state?: boolean;
  readonly type?: boolean;
}

/** Prints group ids, one per line, optionally with their states. Exits with 1 if some may be missing. */
export async function listNamedGroups(options: ListGroupsOptions, io: AdminIo): Promise<number> {
  if (options.inZookeeper === true) {
    const found = await withCluster(options, io, (admin) => readGroups(admin, options, listZooKeeperGroups()));
    const listed = found.map(({ group, state }) => ({ groupId: group, state, type: "zookeeper" }));
    printList(listed, options, io);
    return ExitCode.ok;
  }
  const states = options.state === true || options.json === true;
  const unlisted = await withCluster(options, io, async (admin) => {
    const listed = await listGroups(admin, { withShareGroups: true, ...(states && { states: [] }) });
    const leaderless = await unlistedPartitions(admin);
    printList(listed, options, io);
    await noteUnlistedGroups(admin, options, io);
    return leaderless;
  });
  if (unlisted === 0) return ExitCode.ok;
  io.err(
    `there may be more groups, in ${counted(unlisted, "partition")} of __consumer_offsets without a leader: ` +
      "run this again when odradek status passes",
  );
  return ExitCode.failed;
}

function printList(
  listed: readonly Pick<ListedGroup, "groupId" | "state" | "type">[],
  options: ListGroupsOptions,
  io: AdminIo,
): void {
  const withState = options.state === true;
  const rows = listed.map(({ groupId: group, state, type }) => ({
    group,
    state,
    ...(options.type === true && { type }),
  }));
  if (options.json === true) io.out(JSON.stringify(rows));
  else if (options.type === true) printText(io.out, groupTypes(listed, { withState }));
  else if (withState) printText(io.out, groupStates(rows));
  else for (const { group } of rows) io.out(group);
}

export interface ResetGroupOptions extends ClusterOptions, DryRunOptions {
  readonly topic?: readonly string[];
  readonly allTopics?: boolean;
  readonly toOffset?: string;
  readonly shiftBy?: string;
  readonly toDatetime?: string;
  readonly byDuration?: string;
  readonly toEarliest?: boolean;
  readonly toLatest?: boolean;
  readonly toCurrent?: boolean;
  readonly fromFile?: string;
  readonly share?: boolean;
  readonly execute?: boolean;
}

/** Prints the group's new offsets, and commits them only with --execute. */
export async function resetNamedGroup(group: string, options: ResetGroupOptions, io: AdminIo): Promise<number> {
  const scenario = scenarioOf(options, io);
  const scope = await scopeOf(options, io);
  const execute = isConfirmed(options);
  const { active, unplanned, rows, warnings } = await withCluster(options, io, async (admin) => {
    await noteGroupsInZooKeeper(admin, [group], "reset", options, io);
    return resetGroup(admin, group, scope, scenario, { execute, kind: options.share === true ? "share" : undefined });
  });
  for (const warning of warnings) io.err(warningText(warning));
  if (active !== undefined) io.err(`group ${group} has active members (state ${active}): stop them first`);
  else if (unplanned) io.err(`the reset plan has no offsets for group ${group}`);
  else {
    if (options.json === true)
      io.out(
        exactJson({
          group,
          executed: execute,
          offsets: rows.map(({ topic, partition, offset, lag, old }) => ({
            topic,
            partition,
            offset,
            lag,
            old: { offset: old.committed, lag: old.lag, lagMax: old.lagMax },
          })),
        }),
      );
    else printText(io.out, offsetMoves(rows));
    if (rows.length === 0) {
      io.err(`group ${group} has no committed offsets to reset: check its name, or name a topic with --topic`);
      printAdvice(io, ["GROUP_ID_NOT_FOUND"]);
      return ExitCode.failed;
    }
    if (options.execute !== true) io.err("dry run: add --execute to commit these offsets");
    else if (!execute) io.err(DRY_RUN_NOTE);
    return ExitCode.ok;
  }
  return ExitCode.failed;
}

function scenarioOf(options: ResetGroupOptions, { host, err }: AdminIo): ResetScenario {
  const nowMs = host.clock.wallMs();
  const byFlag: Readonly<Record<(typeof SCENARIO_FLAGS)[number], string | boolean | undefined>> = {
    "to-offset": options.toOffset,
    "shift-by": options.shiftBy,
    "to-datetime": options.toDatetime,
    "by-duration": options.byDuration,
    "to-earliest": options.toEarliest,
    "to-latest": options.toLatest,
    "to-current": options.toCurrent,
  };
  const given = [
    ...SCENARIO_FLAGS.filter((flag) => byFlag[flag] !== undefined),
    ...(options.fromFile === undefined ? [] : ["from-file"]),
  ];
  if (given.length !== 1)
    throw new UsageError(`exactly one of --${[...SCENARIO_FLAGS, "from-file"].join(", --")} is required`);
  // ListOffsets gives negative times other meanings: -1 is the log's end.
  const toTime = (ms: number): ResetScenario => ({ kind: "to-time", time: Math.max(0, ms) });
  if (options.toDatetime !== undefined) {
    const ms = resetTime(options.toDatetime, nowMs);
    const problem = zoneProblem(options.toDatetime, ms);
    if (problem !== undefined) throw new UsageError(`--to-datetime ${options.toDatetime}: ${problem}`);
    for (const line of timeNotices({ option: "--to-datetime", text: options.toDatetime, ms }, nowMs)) err(line);
    return toTime(ms);
  }
  if (options.byDuration !== undefined) return toTime(nowMs - resetDuration(options.byDuration));
  // With --from-file the offsets come from the plan, and the scenario is ignored.
  return resetScenario((flag) => byFlag[flag]?.toString(), nowMs, err) ?? { kind: "to-current" };
}

function resetTime(text: string, nowMs: number): number {
  const ms = parseTimeOrAgo(text, nowMs) ?? parseLocalTime(text);
  if (ms !== undefined) return ms;
  throw new UsageError(
    `--to-datetime: "${text}" is not a date and time: expected year-month-day, as in ${TIME_EXAMPLES}`,
  );
}

function resetDuration(text: string): number {
  const ms = parsePrintedDuration(text);
  if (ms !== undefined) return ms;
  throw new UsageError(`--by-duration: "${text}" is not a duration: expected a form such as 10m, 1h30m, 7d or PT1H30M`);
}

async function scopeOf({ topic, allTopics, fromFile }: ResetGroupOptions, { host }: AdminIo): Promise<ResetScope> {
  if (fromFile !== undefined) {
    if (topic !== undefined || allTopics === true)
      throw new UsageError("--from-file can't be used with --topic or --all-topics: the file lists the partitions");
    try {
      return {
        kind: "plan",
        plan: parseResetPlan(decodeText(await host.disk.readFile(fromFile, USER_FILE_BYTES_MAX), fromFile), {
          origin: fromFile,
          single: true,
        }),
      };
    } catch (error) {
      if (!isOperational(error) || errorCode(error) === "ERR_CSV" || errorCode(error) === "ERR_FILE") throw error;
      throw new UsageError(`--from-file ${fromFile} can't be read: ${toError(error).message}`, {
        cause: error,
      });
    }
  }
  if ((topic === undefined) === (allTopics !== true))
    throw new UsageError("exactly one of --topic and --all-topics is required");
  return topic === undefined ? { kind: "committed" } : { kind: "topics", topics: topic };
}

export function addGroups(program: Command, directory: string, run: RunAdmin): void {
  const groups = program
    .command("groups")
    .description("list, describe, configure, reset or delete consumer and share groups");
  addZooKeeperGroupOptions(clusterCommand(groups, "list", "list consumer groups and share groups", directory))
    .option("--state", "also show each group's state")
    .option("--type", "also show each group's type: classic, consumer or share")
    .action((options: ListGroupsOptions) => run((io) => listNamedGroups(options, io)));
  addZooKeeperGroupOptions(
    clusterCommand(groups, "describe <group...>", "show offsets and lag, and a share group's dropped jobs", directory),
  )
    .option("--members", "show members instead of offsets")
    .option("--verbose", "with --members: show each member's assigned partitions")
    .option("--state", "show state, coordinator and assignment strategy instead of offsets")
    .option("--activity", "show recent rebalances with their causes, and the age of unread records, instead of offsets")
    .action((names: readonly string[], options: DescribeGroupsOptions) =>
      run((io) => describeGroups(names, options, io)),
    );
  clusterCommand(groups, "config <group>", "show or change a group's configs; it need not exist yet", directory)
    .option("--set <name=value>", "set a group config; repeatable", collect)
    .option("--unset <name>", "return a group config to its default; repeatable", collect)
    .action((name: string, options: ConfigureGroupOptions) => run((io) => configureGroup(name, options, io)));
  clusterCommand(groups, "retry <group>", "queue the jobs in a share group's dead-letter topic again", directory)
    .option("--execute", "write the jobs to their topics (default: only list them)")
    .option("--allow-unverified", "use a copy that the log does not confirm, even if someone could have forged it")
    .addOption(dryRunOption())
    .action((name: string, options: RetryJobsOptions) => run((io) => retryJobs(name, options, io)));
  clusterCommand(groups, "reset <group>", "reset the offsets of a group that has no active members", directory)
    .option("--topic <topic>", "reset this topic, or only some partitions (topic:0,1); repeatable", collect)
    .option("--all-topics", "reset every partition with a committed offset")
    .option("--to-offset <n>", "reset to this offset")
    .option("--shift-by <n>", "move the committed offset by n, which may be negative")
    .option("--to-datetime <time>", "reset to the first record at or after this time, e.g. 2026-11-22T14:05Z")
    .option("--by-duration <duration>", "reset to this long ago, e.g. 10m, 7d or PT1H30M")
    .option("--to-earliest", "reset to the earliest offset")
    .option("--to-latest", "reset to the log end offset")
    .option("--to-current", "keep the committed offset; use the log end offset if there is none")
    .option("--from-file <file>", "reset to the offsets in a CSV file with lines of topic,partition,offset")
    .option("--share", "if the group does not exist, create it as a share group")
    .option("--execute", "commit the new offsets (default: only print them)")
    .addOption(dryRunOption())
    .action((name: string, options: ResetGroupOptions) => run((io) => resetNamedGroup(name, options, io)));
  addRestoreOffsetsOptions(
    clusterCommand(
      groups,
      "restore-offsets",
      "bring offsets back after __consumer_offsets got more partitions",
      directory,
    ),
  ).action((options: GroupOffsetsOptions) => run((io) => restoreGroupOffsets(options, io)));
  clusterCommand(groups, "delete <group...>", "delete groups that have no active members", directory)
    .option("--regex", "treat each name as a regular expression that must match the whole group name")
    .addOption(dryRunOption())
    .option("--offsets", "delete only the group's committed offsets for --topic")
    .option("--topic <topic>", "with --offsets: a topic, or only some partitions (topic:0,1); repeatable", collect)
    .action((names: readonly string[], options: DeleteGroupsOptions) =>
      run((io) => deleteNamedGroups(names, options, io)),
    );
}
