import type { Admin } from "../../../admin/admin.ts";
import {
  deleteGroups,
  deleteListedGroups,
  deleteOffsetsOfAnyGroup,
  deletionError,
  listGroups,
  previewDeletion,
  unlistedPartitions,
  type DeletedGroup,
  previewOffsetDeletion,
} from "../../../admin/groups.ts";
import { must } from "../../../lib/assert.ts";
import { UsageError } from "../../../lib/error.ts";
import { javaPattern } from "../../../lib/java/java-pattern.ts";
import { counted } from "../../../lib/text/wording.ts";
import { printText, type AdminIo } from "../../connection/admin-session.ts";
import { ExitCode } from "../../io/command-io.ts";
import { deletedOffsetRows } from "../../print/groups.ts";
import { withCluster, type ClusterOptions } from "../cluster-command.ts";
import { printAdvice } from "../../io/advice.ts";
import { withDryRun } from "../../options/dry-run.ts";
import { noteGroupsInZooKeeper } from "./zookeeper-groups.ts";

export interface DeleteGroupsOptions extends ClusterOptions {
  readonly regex?: boolean;
  readonly dryRun?: boolean;
  readonly offsets?: boolean;
  readonly topic?: readonly string[];
}

/** Deletes empty groups or, with --offsets, one group's offsets for some topics. Exits with 1 on any failure. */
export async function deleteNamedGroups(
  names: readonly string[],
  options: DeleteGroupsOptions,
  io: AdminIo,
): Promise<number> {
  const { regex = false, dryRun = false, offsets = false, json = false } = options;
  if (offsets !== (options.topic !== undefined)) throw new UsageError("--offsets and --topic must be used together");
  if (offsets && regex) throw new UsageError("--offsets can't be used with --regex");
  if (offsets) return deleteGroupOffsets(names, options, io);

  const patterns = regex ? names.map(wholeName) : undefined;
  const { results, unlisted } = await withCluster(options, io, async (admin) => {
    if (patterns !== undefined)
      return { unlisted: await unlistedPartitions(admin), results: await deleteMatching(admin, patterns, dryRun) };
    await noteGroupsInZooKeeper(admin, names, "change", options, io);
    return { unlisted: 0, results: await (dryRun ? previewDeletion : deleteGroups)(admin, names) };
  });
  const verb = dryRun ? "would delete" : "deleted";
  if (json) io.out(JSON.stringify(results));
  for (const { group, error } of results) {
    if (error !== undefined) io.err(`group ${group} can't be deleted: ${error}`);
    else if (!json) io.out(`${verb} group ${group}`);
  }
  const errors = results.map(({ error }) => error);
  printAdvice(io, errors);
  if (unlisted > 0)
    io.err(
      `more groups may match, in ${counted(unlisted, "partition")} of __consumer_offsets without a leader: ` +
        "run this again when odradek status passes",
    );
  if (results.length === 0) {
    io.err(`no group matches ${names.join(", ")}`);
    return ExitCode.failed;
  }
  const deleted = results.filter(({ error }) => error === undefined).length;
  if (regex || dryRun) io.err(`${verb} ${deleted} of ${counted(results.length, "group")}`);
  return deleted < results.length || unlisted > 0 ? ExitCode.failed : ExitCode.ok;
}

/** Unlike a topic's name, a group's may have commas, spaces and quotes, so they stand for themselves. */
function wholeName(text: string): RegExp {
  return new RegExp(`^(?:${javaPattern(text, "the pattern").source})$`, "s");
}

async function deleteMatching(admin: Admin, patterns: readonly RegExp[], dryRun: boolean): Promise<DeletedGroup[]> {
  const listed = await listGroups(admin, { states: [], withShareGroups: true });
  const matching = listed.filter(({ groupId }) => patterns.some((pattern) => pattern.test(groupId)));
  if (dryRun) return matching.map(({ groupId, state }) => ({ group: groupId, error: deletionError(state) }));
  return deleteListedGroups(admin, matching);
}

async function deleteGroupOffsets(
  [group, ...others]: readonly string[],
  options: DeleteGroupsOptions,
  io: AdminIo,
): Promise<number> {
  if (others.length > 0) throw new UsageError("--offsets requires exactly one group");
  const { error, rows } = await withCluster(options, io, async (admin) => {
    const name = must(group, "group");
    await noteGroupsInZooKeeper(admin, [name], "change", options, io);
    return (options.dryRun === true ? previewOffsetDeletion : deleteOffsetsOfAnyGroup)(
      admin,
      name,
      options.topic ?? [],
    );
  });
  if (options.json === true) io.out(JSON.stringify(rows.map((row) => withDryRun(row, options))));
  else if (options.dryRun !== true) printText(io.out, deletedOffsetRows(rows));
  else
    for (const row of rows.filter((one) => one.error === undefined))
      io.out(`would delete the offset of ${row.topic}-${row.partition}`);
  if (error !== undefined) io.err(`offsets of group ${group} can't be deleted: ${error}`);
  for (const row of rows.filter(({ partition }) => partition === undefined))
    io.err(`offsets in topic ${row.topic} can't be deleted: ${row.error}`);
  printAdvice(io, [error, ...rows.map((row) => row.error)]);
  return error !== undefined || rows.some((row) => row.error !== undefined) ? ExitCode.failed : ExitCode.ok;
}
