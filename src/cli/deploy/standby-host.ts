import { posix, resolve } from "node:path";
import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import { settingsPath, STANDBY_UNIT } from "../../run/deploy/layout.ts";
import { optionWords, wordAfter } from "../../run/deploy/node-files/command-unit.ts";
import { ask, textOf } from "../../run/deploy/remote/ask.ts";
import { placeText } from "../../run/deploy/remote/fleet.ts";
import { bash } from "../../run/deploy/remote/script.ts";
import { userPaths } from "../../run/deploy/remote/user-paths.ts";
import { ASK_FOR_FOLLOWER, installedFollowerOf } from "../../run/deploy/standby-service/installed.ts";
import { runCommand } from "../../run/deploy/companions/run-command.ts";
import { addressesIn, sourceWords } from "../../run/deploy/standby-service/source.ts";
import { followerNode } from "../../run/deploy/standby-service/survey.ts";
import type { Site } from "../../run/deploy/survey/survey.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, OperationalError, toError, UsageError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import type { StandbyArguments, StandbyCommand } from "../standby/standby.ts";

/** `odradek standby` for a cluster file with the section `standby`: the follower's host runs the command. */

const LOG_LINES = 3;
/** The status prints nothing while it waits for the standby's brokers, and then for its ZooKeeper. */
const STATUS_TIMEOUTS = 4;
const IF_HOST_IS_DOWN = {
  status: "odradek status shows the lag without it. A take-over needs that host, or else --force",
  "take-over":
    "Start that host if you can. If it is lost, add --force: the standby then takes over as it is, and transactions may be split",
  rescue: "Start that host. If it is lost, save the source with odradek backup before you empty it",
  reopen: "Start that host. If it is lost, give each topic of the source its own max.message.bytes again",
};

/** Resolves with the exit code, or with undefined if a forced take-over has to do without the host. */
export async function onFollowerHost(
  { spec, fleet }: Site,
  command: StandbyCommand,
  path: string,
  options: StandbyArguments,
  io: AdminIo,
): Promise<number | undefined> {
  const { directory } = must(spec.standby, "standby section");
  const node = followerNode(spec);
  const where = `${directory} on ${placeText(node)}`;
  if (command === "follow")
    throw new UsageError(
      `${spec.file} has the section standby, so a service follows through ${where}. odradek deploy starts it`,
    );
  if (posix.resolve(path) !== directory)
    throw new UsageError(`in ${spec.file}, the follower's directory is ${where}. Name that one`);
  requireOwnSource(spec, options);

  const ssh = await fleet.login(node).catch((error: unknown): undefined => {
    if (errorCode(error) !== "ERR_SSH") throw error;
    const failure = `${where} can't be reached: ${toError(error).message.replace(/\.$/, "")}.`;
    if (options.force !== true) throw new OperationalError("ERR_SSH", `${failure} ${IF_HOST_IS_DOWN[command]}`);
    io.err(`${failure} Taking over without it.`);
  });
  if (ssh === undefined) return undefined;
  const answers = await ask(
    ssh,
    bash`
      ${userPaths(spec)}
      ${ASK_FOR_FOLLOWER}
      say log journalctl -q -o cat -t ${STANDBY_UNIT} -n ${LOG_LINES}`,
  );
  const follower = installedFollowerOf(answers);
  io.err(`directory: ${where}`);
  const code = await runCommand(
    ssh,
    spec,
    ["standby", command, directory, ...hostOptions(spec, command, options, follower?.unit)],
    { ...io, silenceMs: command === "status" ? STATUS_TIMEOUTS * options.timeout : undefined },
  );
  if (command !== "status" || code === ExitCode.ok) return code;

  // A follower that fails before its first cut has left nothing in the cluster.
  io.err(`${STANDBY_UNIT}.service is ${follower?.state ?? "not installed: run odradek deploy"}.`);
  for (const line of textOf(answers, "log")?.match(/.+/g) ?? []) io.err(`  ${line}`);
  return code;
}

/** The host has the login of the section's source, and no other file of this machine. */
function requireOwnSource(
  { file, standby }: ClusterSpec,
  { from, fromCommandConfig, fromProfile }: StandbyArguments,
): void {
  const pairs = [
    [from && resolve(from), standby?.source.from],
    [fromCommandConfig && resolve(fromCommandConfig), standby?.source.fromCommandConfig],
    [fromProfile, standby?.source.fromProfile],
  ];
  for (const [given, own] of pairs)
    if (given !== undefined && given !== own)
      throw new UsageError(
        `${given} is not the source in ${file}. Leave it out, or change the section standby and deploy`,
      );
}

function hostOptions(
  spec: ClusterSpec,
  command: StandbyCommand,
  options: StandbyArguments,
  unit: string | undefined,
): string[] {
  const { from, fromBootstrap, fromZookeeper, fromCommandConfig, fromProfile, withoutSource } = options;
  const words = optionWords({
    "--server-config": settingsPath(spec, "kafka"),
    "--bootstrap": wordAfter("--bootstrap", unit),
    "--timeout": options.timeout,
    "--offset-gap": options.offsetGap,
    "--without-source": withoutSource,
    "--dry-run": options.dryRun,
    "--force": options.force,
    "--newest-offsets": options.newestOffsets,
    "--whole-transactions": options.wholeTransactions === true,
    "--no-whole-transactions": options.wholeTransactions === false,
    "--json": options.json,
  });
  // A take-over insists on a source that is named, and only probes the one that the directory remembers.
  const isNamed = (from ?? fromBootstrap ?? fromZookeeper ?? fromCommandConfig ?? fromProfile) !== undefined;
  const needsSource = isNamed || command === "reopen" || (command === "rescue" && withoutSource !== true);
  if (!needsSource) return words;
  const installed = addressesIn(unit);
  if (installed === undefined)
    throw new OperationalError(
      "ERR_DEPLOY",
      "the follower's host has no login for the source. Run odradek deploy first",
    );
  const source = { bootstrap: fromBootstrap ?? installed.bootstrap, zookeeper: fromZookeeper ?? installed.zookeeper };
  return [...words, ...sourceWords(spec, source)];
}
