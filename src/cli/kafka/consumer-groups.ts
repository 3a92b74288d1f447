import type { Admin } from "../../admin/admin.ts";
import { formatResetPlan, parseResetPlan } from "../../admin/csv.ts";
import {
  deleteGroups,
  deleteOffsets,
  groupMemberRows,
  groupOffsetRows,
  groupStateRows,
  listGroups,
  parseGroupStates,
  resetGroup,
  wrongKindError,
  type GroupReset,
  type ResetScope,
} from "../../admin/groups.ts";
import { warningText, type ResetScenario } from "../../admin/reset-plan.ts";
import { describeShareGroups } from "../../admin/share-groups.ts";
import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import { errorCode, errorText, OperationalError, toError, UsageError } from "../../lib/error.ts";
import { formatted, type Formatted } from "../../lib/text/printable.ts";
import { decodeText } from "../../lib/text/text-file.ts";
import { printText, withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { resetScenario, SCENARIO_FLAGS } from "../options/reset-scenario.ts";
import {
  deletedGroups,
  deletedOffsetRows,
  errorLine,
  groupMembers,
  groupOffsets,
  groupState,
  groupStates,
  groupTypes,
  resetRows,
  stateNotice,
} from "../print/groups.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import { conflict, exactlyOne } from "./options.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";

/**
 * kafka-consumer-groups.sh. Source of flags and outputs: core/…/admin/ConsumerGroupCommand.scala of Apache Kafka 2.7.1.
 */

const ACTIONS = ["list", "describe", "delete", "reset-offsets", "delete-offsets"];
const SCENARIOS = [...SCENARIO_FLAGS, "from-file"];
const TIMEOUT_MS = 5000;

export const GROUPS_SPECS: readonly OptionSpec[] = [
  ...CONNECTION_SPECS,
  { name: "list", arg: "none", help: "List all consumer groups." },
  { name: "describe", arg: "none", help: "Show committed offsets, lag and partition owners." },
  { name: "delete", arg: "none", help: "Delete groups that have no active members." },
  { name: "reset-offsets", arg: "none", help: "Reset the offsets of groups that have no active members." },
  { name: "delete-offsets", arg: "none", help: "Delete a group's committed offsets for the given topics." },
  { name: "group", arg: "required", list: true, help: "Group id; repeatable." },
  { name: "all-groups", arg: "none", usedWith: ["describe", "delete", "reset-offsets"], help: "Select all groups." },
  { name: "topic", arg: "required", list: true, help: "A topic, or only some partitions (topic:0,1); repeatable." },
  {
    name: "all-topics",
    arg: "none",
    usedWith: ["reset-offsets"],
    help: "Reset every partition with a committed offset.",
  },
  {
    name: "state",
    arg: "optional",
    usedWith: ["describe", "list"],
    help:
      "With --describe, show each group's state. With --list, also show states; an optional " +
      "comma-separated value lists only groups in those states.",
  },
  {
    name: "type",
    arg: "optional",
    usedWith: ["list"],
    help: "Also show types; an optional comma-separated value (classic, consumer) lists only groups of those.",
  },
  { name: "members", arg: "none", usedWith: ["describe"], help: "Show each group's members." },
  { name: "offsets", arg: "none", usedWith: ["describe"], help: "Show committed offsets (the default)." },
  {
    name: "verbose",
    arg: "none",
    usedWith: ["describe"],
    help: "With --members, show each member's assigned partitions.",
  },
  {
    name: "timeout",
    arg: "required",
    type: "long",
    help: "Milliseconds to wait for the cluster (default: 5000).",
  },
  { name: "to-offset", arg: "required", type: "long", usedWith: ["reset-offsets"], help: "Reset to this offset." },
  {
    name: "shift-by",
    arg: "required",
    type: "long",
    usedWith: ["reset-offsets"],
    help: "Move the committed offset by this amount, which may be negative.",
  },
  {
    name: "to-datetime",
    arg: "required",
    usedWith: ["reset-offsets"],
    help: "Reset to the first record at or after this time, e.g. 2026-11-22T14:05:00.000",
  },
  {
    name: "by-duration",
    arg: "required",
    usedWith: ["reset-offsets"],
    help: "Reset to this long ago, e.g. P7D or PT1H30M",
  },
  { name: "to-earliest", arg: "none", usedWith: ["reset-offsets"], help: "Reset to the earliest offset." },
  { name: "to-latest", arg: "none", usedWith: ["reset-offsets"], help: "Reset to the log end offset." },
  { name: "to-current", arg: "none", usedWith: ["reset-offsets"], help: "Keep the committed offset." },
  {
    name: "from-file",
    arg: "required",
    usedWith: ["reset-offsets"],
    help: "Reset to the offsets in a CSV file, in the format that --export prints.",
  },
  { name: "dry-run", arg: "none", help: "Print the new offsets without committing them (the default)." },
  { name: "execute", arg: "none", help: "Commit the new offsets." },
  { name: "export", arg: "none", help: "Print the new offsets as CSV." },
];

function check(options: GivenOptions): string | undefined {
  const needsGroup = ["describe", "delete", "reset-offsets"].find((action) => options.has(action));
  const views = ["members", "offsets", "state"].filter((view) => options.has(view));
  const problem = exactlyOne(options, ACTIONS) ?? conflict(options, "all-groups", ["group"]);
  if (problem !== undefined) return problem;
  if (needsGroup !== undefined && !options.has("group") && !options.has("all-groups"))
    return `--${needsGroup} requires --group or --all-groups`;
  if (options.has("describe") && views.length > 1) return `--${views.join(" and --")} can't be used together`;
  if (options.has("describe") && options.one("state") !== undefined) return "--state takes no argument with --describe";
  if (options.has("delete") && options.has("topic")) return "--delete can't be used with --topic: use --delete-offsets";
  if (options.has("delete-offsets")) {
    if (!options.has("group") || !options.has("topic")) return "--delete-offsets requires --group and --topic";
    if (options.all("group").length > 1) return "--delete-offsets requires exactly one --group";
  }
  if (options.has("reset-offsets")) {
    const scoped = ["topic", "all-topics"].filter((scope) => options.has(scope));
    const wrong = exactlyOne(options, SCENARIOS) ?? conflict(options, "dry-run", ["execute"]);
    if (wrong !== undefined) return wrong;
    if (scoped.length === 0 && !options.has("from-file")) return "--reset-offsets requires --topic or --all-topics";
  }
  return options.has("topic") ? conflict(options, "list", ["topic"]) : undefined;
}

const SCRIPT: Script = {
  name: "kafka-consumer-groups.sh",
  specs: GROUPS_SPECS,
  check,
  // Like Apache's tool, prints failures to stdout and still exits with 0.
  onFailure: (error, io) => {
    printText(io.out, errorLine(`Executing consumer group command failed due to ${error.message}`));
    io.err(error instanceof OperationalError ? `${error.code}: ${error.message}` : errorText(error));
    return ScriptExit.ok;
  },
};

export const kafkaConsumerGroups = adminScript(SCRIPT, async (options, io) => {
  const action = await actionOf(options, io);
  await withAdmin(io, await sessionOptions(options, io, options.number("timeout") ?? TIMEOUT_MS), action);
  return ScriptExit.ok;
});

/** Parses the remaining arguments and returns the action to run against the cluster. */
async function actionOf(options: GivenOptions, io: AdminIo): Promise<(admin: Admin) => Promise<void>> {
  const groupsOf = async (admin: Admin): Promise<readonly string[]> =>
    options.has("all-groups")
      ? (await listGroups(admin)).map(({ groupId }) => groupId)
      : [...new Set(options.all("group"))].toSorted();
  if (options.has("list")) return listing(options, io);
  if (options.has("describe")) return async (admin) => describe(admin, await groupsOf(admin), options, io);
  if (options.has("delete"))
    return async (admin) => printText(io.out, deletedGroups(await deleteGroups(admin, await groupsOf(admin))));
  if (options.has("delete-offsets"))
    return (admin) => deletion(admin, options.one("group") ?? "", options.all("topic"), io);
  const scenario = resetScenario(
    (flag) => (options.has(flag) ? (options.one(flag) ?? "") : undefined),
    io.host.clock.wallMs(),
    io.err,
  );
  const scope = await scopeOf(options, io);
  return async (admin) => reset(admin, await groupsOf(admin), scope, scenario, options, io);
}

function listing(options: GivenOptions, { out }: AdminIo): (admin: Admin) => Promise<void> {
  if (!options.has("state") && !options.has("type")) {
    return async (admin) => {
      for (const { groupId } of await listGroups(admin)) out(groupId);
    };
  }
  const text = options.one("state");
  const states =
    text === undefined || text === "" ? [] : parseGroupStates(text.replace(/,+$/, "").split(","), "--state");
  if (options.has("type")) {
    const types = (options.one("type") ?? "")
      .toLowerCase()
      .split(",")
      .map((word) => word.trim())
      .filter((word) => word !== "");
    if (types.includes("share")) throw new UsageError("--type share: use kafka-share-groups.sh --list");
    const unknown = types.find((type) => type !== "classic" && type !== "consumer");
    if (unknown !== undefined)
      throw new UsageError(`--type: "${unknown}" is not a group type: expected classic or consumer`);
    return async (admin) => {
      const listed = (await listGroups(admin, { states })).filter(
        ({ type }) => types.length === 0 || types.includes(type),
      );
      printText(out, groupTypes(listed, { withState: options.has("state") }));
    };
  }
  return async (admin) =>
    printText(
      out,
      groupStates((await listGroups(admin, { states })).map(({ groupId: group, state }) => ({ group, state }))),
    );
}

async function describe(
  admin: Admin,
  groups: readonly string[],
  options: GivenOptions,
  { out, err }: AdminIo,
): Promise<void> {
  const missing: string[] = [];
  const show = (group: string, state: string, table: () => Formatted | undefined): void => {
    if (state === "Dead") missing.push(group);
    const notice = stateNotice(group, state);
    printText(out, notice.out);
    printText(err, notice.err);
    if (notice.table) printText(out, table() ?? "");
  };
  if (options.has("state")) {
    for (const row of await groupStateRows(admin, groups)) show(row.group, row.state, () => groupState(row));
  } else if (options.has("members")) {
    for (const { group, state, rows } of await groupMemberRows(admin, groups))
      show(group, state, () =>
        rows.length === 0 ? undefined : groupMembers(rows, { verbose: options.has("verbose") }),
      );
  } else {
    for (const { group, state, rows } of await groupOffsetRows(admin, groups)) {
      const listed = rows.filter(({ committed, consumerId }) => committed !== undefined || consumerId !== undefined);
      show(group, state, () => (listed.length === 0 ? undefined : groupOffsets(listed)));
    }
  }
  await pointOutShareGroups(admin, missing, err);
}

/** The APIs of consumer groups report that a share group does not exist. */
async function pointOutShareGroups(admin: Admin, missing: readonly string[], err: AdminIo["err"]): Promise<void> {
  for (const { group } of await describeShareGroups(admin, missing)) err(wrongKindError(group, "share").message);
}

async function deletion(admin: Admin, group: string, topics: readonly string[], { out, err }: AdminIo): Promise<void> {
  const { error, rows } = await deleteOffsets(admin, group, topics);
  printText(
    out,
    error === undefined
      ? formatted`Request succeed for deleting offsets with topic ${topics.join(", ")} group ${group}\n`
      : errorLine(deletionProblem(error, group)),
  );
  printText(out, deletedOffsetRows(rows));
  if (error === "GROUP_ID_NOT_FOUND") await pointOutShareGroups(admin, [group], err);
}

function deletionProblem(error: string, group: string): string {
  switch (error) {
    case "INVALID_GROUP_ID":
      return `'${group}' is not valid.`;
    case "GROUP_ID_NOT_FOUND":
      return `'${group}' does not exist.`;
    case "GROUP_AUTHORIZATION_FAILED":
      return `Access to '${group}' is not authorized.`;
    case "NON_EMPTY_GROUP":
      return `Deleting offsets of a consumer group '${group}' is forbidden if the group is not empty.`;
    case "GROUP_SUBSCRIBED_TO_TOPIC":
    case "TOPIC_AUTHORIZATION_FAILED":
    case "UNKNOWN_TOPIC_OR_PARTITION":
      return "Encounter some partition level error, see the follow-up details:";
    default:
      return `Encounter some unknown error: ${error}`;
  }
}

export async function scopeOf(options: GivenOptions, { host, err }: AdminIo): Promise<ResetScope> {
  if (options.has("all-topics") && options.has("topic")) err("--topic has no effect with --all-topics");
  const path = options.one("from-file");
  if (path === undefined)
    return options.has("all-topics") ? { kind: "committed" } : { kind: "topics", topics: options.all("topic") };
  let bytes: Buffer;
  try {
    bytes = await host.disk.readFile(path, USER_FILE_BYTES_MAX);
  } catch (error) {
    throw new OperationalError(
      errorCode(error) ?? "ERR_FILE",
      `--from-file ${path} can't be read: ${toError(error).message}`,
      { cause: error },
    );
  }
  const text = decodeText(bytes, path);
  return { kind: "plan", plan: parseResetPlan(text, { origin: path, single: options.all("group").length === 1 }) };
}

async function reset(
  admin: Admin,
  groups: readonly string[],
  scope: ResetScope,
  scenario: ResetScenario | undefined,
  options: GivenOptions,
  { out, err, data }: AdminIo,
): Promise<void> {
  const execute = options.has("execute");
  if (!execute && !options.has("dry-run")) err("WARN: dry run: add --execute to commit these offsets");
  const results: GroupReset[] = [];
  for (const group of groups) {
    const result = await resetGroup(admin, group, scope, scenario ?? { kind: "to-current" }, {
      trustsTimeSearch: true,
      execute,
      kind: "consumer",
    });
    results.push(result);
    if (result.active !== undefined)
      printText(
        out,
        errorLine(
          `Assignments can only be reset if the group '${group}' is inactive, but the current state is ${result.active}.`,
        ),
      );
    if (result.unplanned) printText(out, errorLine(`No reset plan for group ${group} found`));
    for (const warning of result.warnings) err(warningText(warning));
  }
  const rows = results.flatMap((result) => result.rows);
  if (options.has("export")) {
    const { text, warnings } = formatResetPlan(rows, { single: options.all("group").length === 1 });
    // Like Apache's tool, this prints an empty line after the rows.
    data(text);
    for (const warning of warnings) err(`WARN: ${warning}`);
  } else if (results.length > 0) printText(out, resetRows(rows));
}
