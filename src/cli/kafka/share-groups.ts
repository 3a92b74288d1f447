import type { Admin } from "../../admin/admin.ts";
import { formatResetPlan } from "../../admin/csv.ts";
import { findGroup, resetGroup, wrongKindError, type DeletedGroup } from "../../admin/groups.ts";
import { warningText } from "../../admin/reset-plan.ts";
import { shareGroupView, shareOffsetRows, type ShareGroupView } from "../../admin/share-groups.ts";
import { mapGroups } from "../../kafka/client/admin/group-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { errorText, OperationalError } from "../../lib/error.ts";
import { formatted } from "../../lib/text/printable.ts";
import { printText, withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { resetScenario } from "../options/reset-scenario.ts";
import { deletedGroups, errorLine, groupStates } from "../print/groups.ts";
import { exceptionMessage, exceptionText } from "../print/java-errors.ts";
import { deletedShareOffsets, shareMembers, shareOffsets, shareResetRows, shareState } from "../print/share-groups.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import { GROUPS_SPECS, scopeOf } from "./consumer-groups.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { commaList, conflict, exactlyOne } from "./options.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";

/** kafka-share-groups.sh. Source of flags and outputs: ShareGroupCommand of Apache Kafka 4.4.0. */

type Action = (admin: Admin, options: GivenOptions, io: AdminIo) => Promise<number>;

const ACTIONS: Readonly<Record<string, Action>> = {
  list,
  describe,
  delete: deleteGroups,
  "reset-offsets": resetOffsets,
  "delete-offsets": deleteOffsets,
};
const SCENARIOS = ["to-offset", "to-datetime", "to-earliest", "to-latest", "to-current", "from-file"];
const AS_IN_CONSUMER_GROUPS = ["delete", "reset-offsets", "group", "topic", "state", "members", "export", ...SCENARIOS];
const STATES = ["empty", "stable", "dead"];
const TIMEOUT_MS = 30_000;

const SPECS: readonly OptionSpec[] = [
  ...CONNECTION_SPECS,
  { name: "list", arg: "none", help: "List all share groups." },
  { name: "describe", arg: "none", help: "Show start offsets and lag." },
  { name: "delete-offsets", arg: "none", help: "Make a group that has no members forget the given topics." },
  ...GROUPS_SPECS.filter(({ name }) => AS_IN_CONSUMER_GROUPS.includes(name)),
  { name: "all-groups", arg: "none", usedWith: ["describe", "delete"], help: "Select all share groups." },
  { name: "all-topics", arg: "none", usedWith: ["reset-offsets"], help: "Reset every partition of the group." },
  { name: "offsets", arg: "none", onlyWith: ["describe"], help: "Show start offsets (the default)." },
  { name: "verbose", arg: "none", onlyWith: ["describe"], help: "Also show epochs." },
  { name: "dry-run", arg: "none", onlyWith: ["reset-offsets"], help: "Print the new offsets without setting them." },
  { name: "execute", arg: "none", usedWith: ["reset-offsets"], help: "Set the new offsets." },
  { name: "timeout", arg: "required", type: "long", help: "Milliseconds to wait for the cluster (default: 30000)." },
];

function check(options: GivenOptions): string | undefined {
  const problems = [exactlyOne(options, Object.keys(ACTIONS)), ...actionProblems(options)];
  return problems.find((problem) => problem !== undefined);
}

function actionProblems(options: GivenOptions): (string | undefined)[] {
  const someGroups = exactlyOne(options, ["group", "all-groups"]);
  const oneGroup = options.all("group").length === 1 ? someGroups : "exactly one --group is required";
  if (options.has("list")) {
    const unknown = statesOf(options).find((state) => !STATES.includes(state));
    return [
      conflict(options, "list", ["group", "topic"]),
      unknown && `--state: "${unknown}" is not a state of share groups: expected Empty, Stable or Dead`,
    ];
  }
  if (options.has("describe"))
    return [
      someGroups,
      conflict(options, "describe", ["topic"]),
      conflict(options, "members", ["offsets", "state"]),
      conflict(options, "offsets", ["state"]),
      options.one("state") === undefined ? undefined : "--state takes no argument with --describe",
    ];
  if (options.has("delete")) return [someGroups, conflict(options, "delete", ["topic", "all-topics"])];
  if (options.has("delete-offsets"))
    return [oneGroup, options.has("topic") ? undefined : "--delete-offsets requires --topic"];
  return [
    oneGroup,
    exactlyOne(options, ["dry-run", "execute"]),
    exactlyOne(options, ["topic", "all-topics", "from-file"]),
    exactlyOne(options, SCENARIOS),
  ];
}

const SCRIPT: Script = {
  name: "kafka-share-groups.sh",
  specs: SPECS,
  check,
  // Like Apache's tool, prints failures to stdout and still exits with 0.
  onFailure: (error, io) => {
    printText(io.out, errorLine(`Executing share group command failed due to ${error.message}`));
    io.err(error instanceof OperationalError ? `${error.code}: ${error.message}` : errorText(error));
    return ScriptExit.ok;
  },
};

export const kafkaShareGroups = adminScript(SCRIPT, async (options, io) => {
  const [, action] = must(
    Object.entries(ACTIONS).find(([name]) => options.has(name)),
    "an action",
  );
  const session = await sessionOptions(options, io, options.number("timeout") ?? TIMEOUT_MS);
  return withAdmin(io, session, (admin) => action(admin, options, io));
});

function statesOf(options: GivenOptions): string[] {
  return commaList(options.one("state")?.toLowerCase());
}

async function list({ shareGroups }: Admin, options: GivenOptions, { out }: AdminIo): Promise<number> {
  const states = statesOf(options);
  const rows = (await shareGroups.list())
    .filter(({ state }) => states.length === 0 || states.includes(state.toLowerCase()))
    .map(({ groupId: group, state }) => ({ group, state }));
  if (options.has("state")) printText(out, groupStates(rows));
  else for (const { group } of rows) out(group);
  return ScriptExit.ok;
}

async function describe(admin: Admin, options: GivenOptions, { out, err }: AdminIo): Promise<number> {
  const verbosity = { verbose: options.has("verbose") };
  const showsOffsets = !options.has("members") && !options.has("state");
  for (const view of await describeAll(admin, await selectedGroups(admin, options))) {
    const { group, state } = view;
    if (showsOffsets) {
      printText(out, shareOffsets(group, await shareOffsetRows(admin, group), verbosity));
      continue;
    }
    if (state === "Empty") printText(err, formatted`\nShare group '${group}' has no active members.\n`);
    if (options.has("members")) {
      printText(out, shareMembers(view, verbosity));
    } else {
      const { id, host, port } = await admin.groups.coordinator(group);
      printText(out, shareState(view, `${host}:${port}  (${id})`, verbosity));
    }
  }
  return ScriptExit.ok;
}

async function selectedGroups({ shareGroups }: Admin, options: GivenOptions): Promise<string[]> {
  if (options.has("all-groups")) return (await shareGroups.list()).map(({ groupId }) => groupId);
  return [...new Set(options.all("group"))].toSorted();
}

/** Rejects unless all of them are share groups. */
async function describeAll(admin: Admin, groups: readonly string[]): Promise<ShareGroupView[]> {
  const described = await admin.shareGroups.describe(groups);
  const missing = described.find(({ errorCode }) => errorCode === ErrorCode.GROUP_ID_NOT_FOUND);
  if (missing === undefined) return described.map(shareGroupView);
  const { groupId, errorCode: code, errorMessage: message } = missing;
  if ((await findGroup(admin, groupId))?.kind === "consumer") throw wrongKindError(groupId, "consumer");
  throw new OperationalError("GROUP_ID_NOT_FOUND", exceptionText({ code, message }));
}

async function deleteGroups(admin: Admin, options: GivenOptions, { out }: AdminIo): Promise<number> {
  const existing = new Set((await admin.shareGroups.list()).map(({ groupId }) => groupId));
  const results = await mapGroups(await selectedGroups(admin, options), async (group): Promise<DeletedGroup> => {
    // DeleteGroups would delete a group of any type.
    const [code] = existing.has(group) ? await admin.groups.delete([group]) : [ErrorCode.GROUP_ID_NOT_FOUND];
    return { group, error: deletionProblem(group, must(code, "an error code")) };
  });
  printText(out, deletedGroups(results, "share"));
  return ScriptExit.ok;
}

function deletionProblem(group: string, code: number): string | undefined {
  if (code === ErrorCode.NONE) return undefined;
  if (code === ErrorCode.GROUP_ID_NOT_FOUND)
    return exceptionText({ code, message: `Group '${group}' is not a share group.` });
  const message = code === ErrorCode.NON_EMPTY_GROUP ? `Share group '${group}' is not EMPTY.` : null;
  return exceptionText({ code, message });
}

async function deleteOffsets(admin: Admin, options: GivenOptions, { out }: AdminIo): Promise<number> {
  const topics = [...new Set(options.all("topic"))].toSorted();
  const group = options.one("group") ?? "";
  await describeAll(admin, [group]);
  const outcomes = await admin.shareGroups.deleteOffsets(group, topics);
  const rows = outcomes.map((outcome, index) => ({
    topic: must(topics[index], "topic"),
    error: outcome.code === ErrorCode.NONE ? undefined : exceptionMessage(outcome),
  }));
  printText(out, deletedShareOffsets(rows));
  return ScriptExit.ok;
}

async function resetOffsets(admin: Admin, options: GivenOptions, io: AdminIo): Promise<number> {
  const group = options.one("group") ?? "";
  const argumentOf = (flag: string): string | undefined => (options.has(flag) ? (options.one(flag) ?? "") : undefined);
  // With --from-file the offsets come from the plan, and the scenario is ignored.
  const scenario = resetScenario(argumentOf, io.host.clock.wallMs(), io.err) ?? { kind: "to-current" };
  const scope = await scopeOf(options, io);
  const reset = await resetGroup(admin, group, scope, scenario, {
    execute: options.has("execute"),
    kind: "share",
    trustsTimeSearch: true,
  });
  if (reset.active !== undefined) {
    io.err(`Share group '${group}' is not empty.`);
    return ScriptExit.failed;
  }
  if (reset.unplanned) printText(io.out, errorLine(`No reset plan for group ${group} found`));
  for (const warning of reset.warnings) io.err(warningText(warning));
  if (options.has("export")) io.data(formatResetPlan(reset.rows, { single: true }).text);
  else printText(io.out, shareResetRows(group, reset.rows));
  return ScriptExit.ok;
}
