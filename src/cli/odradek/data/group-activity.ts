import type { Admin } from "../../../admin/admin.ts";
import type { ApplicationFinding } from "../../../admin/applications/finding.ts";
import { groupFindings, missingHistoryText, undecidedLines } from "../../../admin/applications/group-findings.ts";
import { surveyGroups, type GroupFacts } from "../../../admin/applications/group-survey.ts";
import { unreadPartitions, type UnreadPartition } from "../../../admin/applications/unread.ts";
import { within } from "../../../host/wait.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { printText, type AdminIo } from "../../connection/admin-session.ts";
import {
  findingNotes,
  oldestUnreadNote,
  rebalanceTable,
  uncommittedNotes,
  unreadTable,
} from "../../print/group-activity.ts";

/** Notes that the user has not asked for may take this long. */
const NOTES_MS_MAX = 1500;

export interface ActivityReport extends GroupFacts {
  readonly unread: readonly UnreadPartition[];
  readonly findings: readonly ApplicationFinding[];
}

export async function activityReports(admin: Admin, groups: readonly string[]): Promise<ActivityReport[]> {
  const reports: ActivityReport[] = [];
  for (const facts of await surveyGroups(admin, groups))
    reports.push({ ...facts, unread: await unreadPartitions(admin, facts.group), findings: groupFindings(facts) });
  return reports;
}

export function printActivity(report: ActivityReport, { out, err }: AdminIo): void {
  const { group, events, unread, findings, surveyedAtMs } = report;
  out(`Group ${group}`);
  if (events.length > 0) printText(out, rebalanceTable(events, surveyedAtMs));
  else err(missingHistoryText(report) ?? `the coordinator has seen no recent rebalance of group ${group}`);
  if (unread.length > 0) printText(out, unreadTable(unread));
  if (unread.some(({ oldest }) => oldest === undefined))
    err("some records could not be read, so their age is unknown: it takes the Read permission on their topic");
  for (const line of [
    ...uncommittedNotes(group, unread),
    ...undecidedNotes([report]),
    ...findings.flatMap(findingNotes),
  ])
    err(line);
}

/** Prints the groups' findings, and on a terminal the age of their lag. Prints nothing of what fails or is slow. */
export async function noteActivity(admin: Admin, groups: readonly string[], io: AdminIo): Promise<void> {
  const inTime = <T>(work: Promise<T>): Promise<T | undefined> =>
    within(io.host.timers, NOTES_MS_MAX, work.catch(ignoreOperational));
  const [only] = groups;
  const showsAge = io.terminal !== undefined && only !== undefined && groups.length === 1;
  const [surveyed = [], unread = []] = await Promise.all([
    inTime(surveyGroups(admin, groups)),
    showsAge ? inTime(unreadPartitions(admin, only)) : undefined,
  ]);
  const age = showsAge ? oldestUnreadNote(only, unread) : undefined;
  if (age !== undefined) io.err(age);
  if (showsAge) for (const line of uncommittedNotes(only, unread)) io.err(line);
  if (io.terminal !== undefined) for (const line of undecidedNotes(surveyed)) io.err(line);
  for (const line of surveyed.flatMap(groupFindings).flatMap(findingNotes)) io.err(line);
}

function undecidedNotes(groups: readonly GroupFacts[]): string[] {
  return undecidedLines(groups).map((line) => `note: ${line}`);
}
