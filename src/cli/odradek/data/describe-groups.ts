import type { Admin } from "../../../admin/admin.ts";
import { checkDeadLetterTopic } from "../../../admin/dead-letters/topic.ts";
import { groupConfigs } from "../../../admin/group-configs.ts";
import {
  groupMemberRows,
  groupOffsetRows,
  groupStateRows,
  type GroupView,
  type StateRow,
} from "../../../admin/groups.ts";
import { describeShareGroups, shareOffsetRows, type ShareGroupView } from "../../../admin/share-groups.ts";
import { mapGroups } from "../../../kafka/client/admin/group-admin.ts";
import { ignoreOperational, UsageError } from "../../../lib/error.ts";
import { exactJson } from "../../../lib/text/long-text.ts";
import { printText, type AdminIo } from "../../connection/admin-session.ts";
import { printAdvice } from "../../io/advice.ts";
import { ExitCode } from "../../io/command-io.ts";
import { deadLetterWarnings, droppedJobsNote } from "../../print/dropped-jobs.ts";
import { groupMembers, groupOffsets, groupState } from "../../print/groups.ts";
import { shareMembers, shareProgress } from "../../print/share-groups.ts";
import { withCluster, type ClusterOptions } from "../cluster-command.ts";

export interface DescribeGroupsOptions extends ClusterOptions {
  readonly members?: boolean;
  readonly verbose?: boolean;
  readonly state?: boolean;
}

interface FoundGroups {
  /** One for each name. A group that does not exist is Dead. */
  readonly states: readonly StateRow[];
  readonly consumerGroups: readonly string[];
  readonly shareGroups: ReadonlyMap<string, ShareGroupView>;
}

/** Prints offsets, members or state; JSON output has all three. Exits with 1 if a group does not exist. */
export async function describeGroups(
  names: readonly string[],
  options: DescribeGroupsOptions,
  io: AdminIo,
): Promise<number> {
  if (options.members === true && options.state === true)
    throw new UsageError("--members and --state can't be used together");
  return withCluster(options, io, async (admin) => {
    const found = await findGroups(admin, names);
    if (options.json === true) io.out(exactJson(await groupsJson(admin, found)));
    else await printTables(admin, found, options, io);
    for (const { group, state } of found.states) {
      if (state === "Dead") io.err(`group ${group} does not exist`);
      else if (state === "Empty" && options.json !== true) io.err(`group ${group} has no members`);
      else if (state !== "Stable" && options.json !== true) io.err(`group ${group} is rebalancing`);
    }
    if (found.states.every(({ state }) => state !== "Dead")) return ExitCode.ok;
    printAdvice(io, ["GROUP_ID_NOT_FOUND"]);
    return ExitCode.failed;
  });
}

/** The APIs of consumer groups report a share group as Dead. */
async function findGroups(admin: Admin, names: readonly string[]): Promise<FoundGroups> {
  const rows = await groupStateRows(admin, names);
  const consumerGroups = rows.filter(({ state }) => state !== "Dead").map(({ group }) => group);
  const others = rows.filter(({ state }) => state === "Dead").map(({ group }) => group);
  const shareGroups = new Map((await describeShareGroups(admin, others)).map((view) => [view.group, view]));
  const states = rows.map((row): StateRow => {
    const view = shareGroups.get(row.group);
    return view === undefined ? row : { ...row, type: "share", ...view, members: view.members.length };
  });
  return { states, consumerGroups, shareGroups };
}

async function groupsJson(admin: Admin, { states, consumerGroups, shareGroups }: FoundGroups): Promise<object[]> {
  const [members, offsets] = await Promise.all([
    groupMemberRows(admin, consumerGroups),
    groupOffsetRows(admin, consumerGroups),
  ]);
  return mapGroups(states, async (state) => {
    const { group } = state;
    const view = shareGroups.get(group);
    if (view === undefined) return { ...state, members: rowsOf(members, group), offsets: rowsOf(offsets, group) };
    return { ...state, members: view.members, offsets: await shareOffsetRows(admin, group) };
  });
}

function rowsOf<Row>(views: readonly GroupView<Row>[], wanted: string): Omit<Row, "group">[] {
  const rows = views.find(({ group }) => group === wanted)?.rows ?? [];
  return rows.map((row) => ({ ...row, group: undefined }));
}

async function printTables(
  admin: Admin,
  { states, consumerGroups, shareGroups }: FoundGroups,
  { state = false, members = false, verbose = false }: DescribeGroupsOptions,
  { out, err }: AdminIo,
): Promise<void> {
  if (state) {
    for (const row of states) if (row.state !== "Dead") printText(out, groupState(row));
  } else if (members) {
    for (const { rows } of await groupMemberRows(admin, consumerGroups))
      if (rows.length > 0) printText(out, groupMembers(rows, { verbose }));
    for (const view of shareGroups.values()) printText(out, shareMembers(view, { verbose }));
  } else {
    for (const { rows } of await groupOffsetRows(admin, consumerGroups))
      if (rows.length > 0) printText(out, groupOffsets(rows));
    for (const group of shareGroups.keys()) {
      const rows = await shareOffsetRows(admin, group);
      if (rows.length > 0) printText(out, shareProgress(group, rows));
      // Scripts cut the table's lines, so these go to the standard error.
      const note = droppedJobsNote(group, rows);
      if (note !== undefined) err(note);
      const configs = (await groupConfigs(admin, group).catch(ignoreOperational)) ?? [];
      for (const line of deadLetterWarnings(await checkDeadLetterTopic(admin, configs))) err(line);
    }
  }
}
