import type { Admin } from "../../../admin/admin.ts";
import { checkDeadLetterTopic } from "../../../admin/dead-letters/topic.ts";
import { groupConfigs } from "../../../admin/group-configs.ts";
import type { Lag } from "../../../admin/group-lags.ts";
import {
  groupMemberRows,
  groupOffsetRows,
  groupStateRows,
  type GroupView,
  type OffsetRow,
  type StateRow,
} from "../../../admin/groups.ts";
import { describeShareGroups, shareOffsetRows, type ShareGroupView } from "../../../admin/share-groups.ts";
import { zookeeperMemberRows, zookeeperOffsetRows, zookeeperStateRow } from "../../../admin/zookeeper/group-rows.ts";
import type { ZooKeeperGroup } from "../../../admin/zookeeper/groups.ts";
import { mapGroups } from "../../../kafka/client/admin/group-admin.ts";
import { ignoreOperational, UsageError } from "../../../lib/error.ts";
import { exactJson } from "../../../lib/text/long-text.ts";
import { printText, type AdminIo } from "../../connection/admin-session.ts";
import { printAdvice } from "../../io/advice.ts";
import { ExitCode } from "../../io/command-io.ts";
import { deadLetterWarnings, droppedJobsNote } from "../../print/dropped-jobs.ts";
import { groupLayout, lagCell, totalLagLine } from "../../print/group-tables.ts";
import { groupMembers, groupOffsets, groupState } from "../../print/groups.ts";
import { shareMembers, shareProgress } from "../../print/share-groups.ts";
import { MISSING } from "../../print/table.ts";
import { withCluster } from "../cluster-command.ts";
import { activityReports, noteActivity, printActivity, type ActivityReport } from "./group-activity.ts";
import { describeInZooKeeper, noteGroupsInZooKeeper, type ZooKeeperGroupOptions } from "./zookeeper-groups.ts";

export interface DescribeGroupsOptions extends ZooKeeperGroupOptions {
  readonly members?: boolean;
  readonly verbose?: boolean;
  readonly state?: boolean;
  readonly activity?: boolean;
}

interface BrokersGroups {
  /** One for each name. A group that does not exist is Dead. */
  readonly states: readonly StateRow[];
  readonly consumerGroups: readonly string[];
  readonly shareGroups: ReadonlyMap<string, ShareGroupView>;
}

interface FoundGroups extends BrokersGroups {
  readonly zookeeperGroups: readonly ZooKeeperGroup[];
  readonly isZooKeeperChecked: boolean;
}

/** Prints offsets, members or state; JSON output has all three. Exits with 1 if a group does not exist. */
export async function describeGroups(
  names: readonly string[],
  options: DescribeGroupsOptions,
  io: AdminIo,
): Promise<number> {
  if (options.members === true && options.state === true)
    throw new UsageError("--members and --state can't be used together");
  if (options.activity === true && (options.members === true || options.state === true))
    throw new UsageError("--activity can't be used with --members or --state");
  return withCluster(options, io, async (admin) => {
    const found = await findGroups(admin, names, options, io);
    const reports = options.activity === true ? await activityReports(admin, found.consumerGroups) : undefined;
    if (options.json === true) io.out(exactJson(await groupsJson(admin, found, reports)));
    else if (reports !== undefined) for (const report of reports) printActivity(report, io);
    else await printTables(admin, found, options, io);
    for (const { group, state, type } of found.states) {
      if (type === "zookeeper" && options.json !== true) io.err(`group ${group} keeps its offsets in ZooKeeper`);
      if (reports !== undefined && (type === "share" || type === "zookeeper"))
        io.err(`--activity shows nothing for group ${group}: it is only for consumer groups on the brokers`);
      if (state === "Dead") io.err(`group ${group} ${absence(found, options)}`);
      else if (state === "Empty" && options.json !== true) io.err(`group ${group} has no members`);
      else if (state !== "Stable" && options.json !== true) io.err(`group ${group} is rebalancing`);
    }
    if (reports === undefined && options.json !== true) await noteActivity(admin, found.consumerGroups, io);
    // The consumers of a group that seems idle may be registered in ZooKeeper.
    const idle = found.states
      .filter(({ state, type }) => state === "Empty" && type === undefined)
      .map(({ group }) => group);
    await noteGroupsInZooKeeper(admin, idle, "show", options, io);
    if (found.states.every(({ state }) => state !== "Dead")) return ExitCode.ok;
    printAdvice(io, ["GROUP_ID_NOT_FOUND"]);
    return ExitCode.failed;
  });
}

function absence({ isZooKeeperChecked }: FoundGroups, { inZookeeper = false }: DescribeGroupsOptions): string {
  if (inZookeeper) return "does not exist in ZooKeeper";
  return isZooKeeperChecked ? "does not exist" : "does not exist on the brokers";
}

/** Looks in ZooKeeper for the groups that the brokers do not have. */
async function findGroups(
  admin: Admin,
  names: readonly string[],
  options: DescribeGroupsOptions,
  io: AdminIo,
): Promise<FoundGroups> {
  const found = options.inZookeeper === true ? noneOf(names) : await findOnBrokers(admin, names);
  const missing = found.states.filter(({ state }) => state === "Dead").map(({ group }) => group);
  const described = await describeInZooKeeper(admin, missing, options, io);
  const zookeeperGroups = described ?? [];
  const rows = new Map(zookeeperGroups.map((one) => [one.group, zookeeperStateRow(one)]));
  return {
    ...found,
    zookeeperGroups,
    isZooKeeperChecked: described !== undefined,
    states: found.states.map((row) => rows.get(row.group) ?? row),
  };
}

function noneOf(names: readonly string[]): BrokersGroups {
  const states = [...new Set(names)]
    .toSorted()
    .map((group) => ({ group, coordinator: "", strategy: "", state: "Dead", members: 0 }));
  return { states, consumerGroups: [], shareGroups: new Map() };
}

/** The APIs of consumer groups report a share group as Dead. */
async function findOnBrokers(admin: Admin, names: readonly string[]): Promise<BrokersGroups> {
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

async function groupsJson(
  admin: Admin,
  { states, consumerGroups, shareGroups, zookeeperGroups }: FoundGroups,
  reports: readonly ActivityReport[] | undefined,
): Promise<object[]> {
  const [members, offsets] = await Promise.all([
    groupMemberRows(admin, consumerGroups),
    groupOffsetRows(admin, consumerGroups),
  ]);
  for (const one of zookeeperGroups) {
    members.push({ ...one, rows: zookeeperMemberRows(one) });
    offsets.push({ ...one, rows: await zookeeperOffsetRows(admin, one) });
  }
  return mapGroups(states, async (state) => {
    const { group } = state;
    const view = shareGroups.get(group);
    const activity = reports?.find((report) => report.group === group);
    // In a share group's rows, `start` is the group's offset and not the log's.
    const rows = rowsOf(offsets, group).map((row) => ({ ...row, start: undefined }));
    if (view === undefined) return { ...state, members: rowsOf(members, group), offsets: rows, activity };
    return { ...state, members: view.members, offsets: await shareOffsetRows(admin, group) };
  });
}

function rowsOf<Row>(views: readonly GroupView<Row>[], wanted: string): Omit<Row, "group">[] {
  const rows = views.find(({ group }) => group === wanted)?.rows ?? [];
  return rows.map((row) => ({ ...row, group: undefined }));
}

async function printTables(
  admin: Admin,
  { states, consumerGroups, shareGroups, zookeeperGroups }: FoundGroups,
  { state = false, members = false, verbose = false }: DescribeGroupsOptions,
  { out, err, terminal }: AdminIo,
): Promise<void> {
  const layout = groupLayout(state ? "state" : members ? "members" : "offsets", terminal?.columns, states.length);
  // Scripts cut the table's lines, and expect a number or a dash. So they get an unknown total on the standard error.
  const lagOf = (row: Lag): string | number | undefined => (terminal === undefined ? row.lag : lagCell(row));
  const printTotal = (group: string, rows: readonly Lag[]): void => {
    if (terminal !== undefined) out(totalLagLine(group, rows));
    else if (rows.some(({ lag }) => lag === undefined)) err(totalLagLine(group, rows));
  };
  const printOffsets = (group: string, rows: readonly OffsetRow[]): void => {
    if (rows.length === 0) return;
    printText(out, groupOffsets(rows, layout, lagOf));
    printTotal(group, rows);
  };
  if (state) {
    for (const row of states) if (row.state !== "Dead") printText(out, groupState(row, layout));
  } else if (members) {
    for (const { rows } of await groupMemberRows(admin, consumerGroups))
      if (rows.length > 0) printText(out, groupMembers(rows, { verbose }, layout));
    for (const one of zookeeperGroups) {
      const rows = zookeeperMemberRows(one).map((row) => ({ ...row, host: MISSING, clientId: MISSING }));
      if (rows.length > 0) printText(out, groupMembers(rows, { verbose }, layout));
    }
    for (const view of shareGroups.values()) printText(out, shareMembers(view, { verbose }, layout));
  } else {
    for (const { group, rows } of await groupOffsetRows(admin, consumerGroups)) printOffsets(group, rows);
    const inZooKeeper = await mapGroups(zookeeperGroups, async (one) => ({
      ...one,
      rows: await zookeeperOffsetRows(admin, one),
    }));
    for (const { group, rows } of inZooKeeper) printOffsets(group, rows);
    for (const group of shareGroups.keys()) {
      const rows = await shareOffsetRows(admin, group);
      if (rows.length > 0) {
        printText(out, shareProgress(group, rows, layout));
        printTotal(group, rows);
      }
      // Scripts cut the table's lines, so these go to the standard error.
      const note = droppedJobsNote(group, rows);
      if (note !== undefined) err(note);
      const configs = (await groupConfigs(admin, group).catch(ignoreOperational)) ?? [];
      for (const line of deadLetterWarnings(await checkDeadLetterTopic(admin, configs))) err(line);
    }
  }
}
