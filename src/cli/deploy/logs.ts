import process from "node:process";
import { createInterface } from "node:readline";
import { brokerServices } from "../../run/deploy/cluster-file/brokers.ts";
import type { ClusterSpec, HostSpec } from "../../run/deploy/cluster-file/spec.ts";
import { COMPANIONS } from "../../run/deploy/companions/all.ts";
import { servicesWith } from "../../run/deploy/layout.ts";
import { placeText, type Fleet } from "../../run/deploy/remote/fleet.ts";
import { bash, type Script } from "../../run/deploy/remote/script.ts";
import { ignoreOperational, toError } from "../../lib/error.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";
import { reportReach, showsChange, type ChangeFilter, type LogReach } from "../print/change-lines.ts";
import { journalMessage, journalTime, mergedByTime, type SourceLine } from "../print/merged-lines.ts";
import { chosenNodes, withSite, type SiteOptions } from "./session.ts";
import { CHANGES_COMPONENT } from "../../host/log.ts";

const LINES = 100;
const CHANGES_MAX = 10_000;
/** Matches the start of a line in the text and the JSON format, where a client's text cannot be. */
const CHANGE_PATTERN = `^(INFO +${CHANGES_COMPONENT}: |\\{"level":30,"time":[0-9]+,"component":"${CHANGES_COMPONENT}")`;
/** When following, the servers' last lines are collected for this long, so that they can be merged. */
const COLLECT_MS = 2000;

export interface LogsOptions extends SiteOptions, ChangeFilter {
  readonly follow?: boolean;
  readonly changes?: boolean;
  readonly timeout: number;
}

/** Prints the last lines of the servers' journals, each prefixed with its node id; with `follow`, new lines too. */
export function logs(name: string | undefined, options: LogsOptions, io: AdminIo): Promise<number> {
  const follows = options.follow === true;
  const isMerged = options.changes === true || (io.terminal !== undefined && options.json !== true);
  const textFormat = isMerged ? "short-iso-precise" : "short-iso";
  const format = options.json === true ? "json" : textFormat;
  const scriptFor = (node: HostSpec): Script => {
    const units = unitOptions([...servicesWith(brokerServices(node)), ...COMPANIONS.map(({ unit }) => unit)]);
    const selection =
      options.changes === true ? ["--all", "-n", String(CHANGES_MAX), "--grep", CHANGE_PATTERN] : ["-n", String(LINES)];
    const journal = bash`journalctl -q --no-pager -o ${format} ${selection} ${units}`;
    // Without a terminal, nothing but the end of its input tells the remote side that the reader has gone.
    if (follows) return bash`${journal} -f & read -r _ || kill $!`;
    // With --grep, finding nothing is exit code 1, and some versions print the newest line first.
    return options.changes === true ? bash`${journal} || [ $? = 1 ]` : journal;
  };
  return withSite(
    { ...options, patience: { silenceMs: options.timeout, limitsLogins: true } },
    io,
    async ({ spec, fleet }) => {
      const nodes = chosenNodes(spec, name);
      const print = (lines: readonly SourceLine<HostSpec>[]): void => {
        const shown = lines.filter(
          ({ line }) => options.changes !== true || showsChange(journalMessage(line), options),
        );
        for (const { source, line } of isMerged ? mergedByTime(shown, journalTime) : shown)
          io.out(nodes.length > 1 && options.json !== true ? `${source.id} ${line}` : line);
      };
      let isCollecting = isMerged && nodes.length > 1;
      const collected: SourceLine<HostSpec>[] = [];
      const printFollowed = (source: HostSpec, line: string): void => {
        if (!isCollecting) return print([{ source, line }]);
        if (collected.push({ source, line }) > 1) return;
        setTimeout(() => {
          isCollecting = false;
          print(collected.splice(0));
        }, COLLECT_MS);
      };
      const oldestFirst = (lines: string[]): string[] =>
        options.changes === true ? lines.toSorted((a, b) => (journalTime(a) ?? 0) - (journalTime(b) ?? 0)) : lines;
      const read = async (node: HostSpec): Promise<string[]> => {
        const [ssh, script] = [await fleet.login(node), scriptFor(node)];
        if (!follows) return oldestFirst((await ssh.run(script)).match(/.+/g) ?? []);
        const child = ssh.start(script);
        createInterface(child.stderr).on("line", (line) => io.err(`${placeText(node)}: ${line}`));
        for await (const line of createInterface(child.stdout)) printFollowed(node, line);
        throw new Error("the connection has ended");
      };
      const reportLogs = async (linesOf: (node: HostSpec) => readonly string[] | undefined): Promise<boolean> => {
        const brokers = options.changes === true ? nodes.filter((node) => node.brokers > 0) : [];
        return reportReach(await Promise.all(brokers.map((node) => reachOf({ spec, fleet }, node, linesOf(node)))), io);
      };
      if (follows) await reportLogs(() => []);
      if (follows) process.stdout.once("error", () => process.kill(process.pid, "SIGTERM"));
      const results = await Promise.all(
        nodes.map(async (node) => ({
          node,
          lines: await read(node).catch((error: unknown) => {
            io.err(`${placeText(node)}: ${toError(error).message}`);
            return undefined;
          }),
        })),
      );
      print(results.flatMap(({ node, lines = [] }) => lines.map((line) => ({ source: node, line }))));
      const isRead = results.every(({ lines }) => lines !== undefined);
      const hasAll = follows || (await reportLogs((node) => results.find((one) => one.node === node)?.lines));
      return isRead && hasAll ? ExitCode.ok : ExitCode.failed;
    },
    () => (follows ? ExitCode.ok : undefined),
  );
}

function unitOptions(units: readonly string[]): string[] {
  return units.flatMap((unit) => ["-u", `${unit}.service`]);
}

/** `changes` are the lines that were read, oldest first, or undefined if that has failed. */
async function reachOf(
  { spec, fleet }: { readonly spec: ClusterSpec; readonly fleet: Fleet },
  host: HostSpec,
  changes: readonly string[] | undefined,
): Promise<LogReach> {
  const node = placeText(host);
  const unread = { node, problem: "its journal could not be read" };
  if (spec.engine === "apache") return { node, problem: "Apache's brokers do not log them" };
  if (changes === undefined) return unread;
  // head ends journalctl with SIGPIPE.
  const script = bash`journalctl -q --no-pager -o short-iso-precise ${unitOptions(brokerServices(host))} | head -n 1 || true`;
  const first =
    changes.length >= CHANGES_MAX
      ? changes[0]
      : await fleet
          .login(host)
          .then((ssh) => ssh.run(script))
          .catch(ignoreOperational);
  if (first === undefined) return unread;
  const sinceMs = journalTime(first);
  return sinceMs === undefined ? { node, problem: "its journal has no line of a broker" } : { node, sinceMs };
}
