import { pushAll } from "../../lib/collections/lists.ts";
import { servicesOf, type Facts } from "./facts.ts";
import type { CheckResult, Finding, Severity } from "../finding.ts";
import { backupAgeLines } from "../health/backup-age.ts";
import { buildLines, serviceBuilds } from "../health/builds.ts";
import { brokerHealth, isRunning, isUp } from "../health/facts.ts";
import { memberHealth } from "../health/health.ts";
import { rackNotes } from "../health/rack-advice.ts";
import { rackLayoutOf } from "./check-racks.ts";
import { UNFINISHED } from "./unchecked.ts";
import { counted, lineIf } from "../../lib/text/wording.ts";

const WIDTH = 100;
const MARGIN = " ".repeat(9);
const LABELS: Readonly<Record<Severity, string>> = { problem: "PROBLEM", warning: "warning" };

/** What was looked at, a line for each check with its findings below it, and the totals. */
export function reportLines(facts: Facts, checks: readonly CheckResult[]): string[] {
  const labelled = (label: string, text: string): string => label.padEnd(MARGIN.length) + text;
  const lines = servicesOf(facts).map(({ file }, index) => labelled(index === 0 ? "Files" : "", file));
  if (facts.cluster !== undefined && isRunning(facts.cluster)) {
    const { cluster } = facts;
    const { members, uncheckedMembers = [], brokers, topics } = cluster;
    const unknown = [
      ...members.map(({ state }) => memberHealth(state)),
      ...brokers.map((broker) => brokerHealth(broker, cluster)),
    ].filter((health) => health === "unknown");
    const parts = [
      ...lineIf(
        members.length > 0,
        `${members.filter(({ state }) => state.kind === "serving").length} of ${counted(members.length, "member")} serving`,
      ),
      ...lineIf(uncheckedMembers.length > 0, `${counted(uncheckedMembers.length, "member")} not checked`),
      `${brokers.filter(isUp).length} of ${counted(brokers.length, "broker")} up`,
      ...lineIf(unknown.length > 0, `${counted(unknown.length, "service")} of unknown health`),
      ...(topics === undefined ? [] : [counted(topics.length, "topic")]),
    ];
    lines.push(labelled("Cluster", parts.join(", ")));
    pushAll(
      lines,
      buildLines(serviceBuilds(facts.cluster)).map((line, index) => labelled(index === 0 ? "Builds" : "", line)),
    );
    pushAll(
      lines,
      backupAgeLines(facts.cluster.backup).map((line, index) => labelled(index === 0 ? "Backups" : "", line)),
    );
    pushAll(lines, wrap(rackNotes(rackLayoutOf(facts)).join(" "), labelled("Racks", "")));
  }
  if (lines.length > 0) lines.push("");
  for (const { title, skipped, findings, notes = [] } of checks) {
    const worst = findings.find(({ severity }) => severity === "problem") ?? findings[0];
    if (skipped !== undefined) lines.push(labelled("skipped", `${title}: ${skipped}`));
    else lines.push(labelled(worst === undefined ? "ok" : LABELS[worst.severity], title));
    pushAll(
      lines,
      findings.flatMap((finding) => findingLines(finding, worst?.severity)),
    );
    for (const note of notes) pushAll(lines, wrap(`Note: ${note}`, `${MARGIN}- `));
  }
  const count = (severity: Severity): number =>
    checks.flatMap(({ findings }) => findings).filter((finding) => finding.severity === severity).length;
  const unfinished = checks.filter(({ findings }) => findings.some(({ code }) => code === UNFINISHED)).length;
  const none = unfinished === 0 ? "No problems" : `${counted(unfinished, "check")} did not finish`;
  const problems = count("problem") === 0 ? none : counted(count("problem"), "problem");
  if (lines.at(-1) !== "") lines.push("");
  return [...lines, `${problems}${count("warning") === 0 ? "" : `, ${counted(count("warning"), "warning")}`}.`];
}

function findingLines({ severity, message, fix, commands }: Finding, worst: Severity | undefined): string[] {
  return [
    ...wrap(severity === worst ? message : `Warning: ${message}`, `${MARGIN}- `),
    ...(fix === "" ? [] : wrap(`Fix: ${fix}`, `${MARGIN}  `)),
    ...commands.map((command) => `${MARGIN}    ${command}`),
    "",
  ];
}

/** Text in quotes, which may be a command to copy, stays on one line. */
function wrap(text: string, firstPrefix: string): string[] {
  const lines: string[] = [];
  for (const [word] of text.matchAll(/(?:"[^"]*"|[^ ])+/g)) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + word.length < WIDTH) lines.splice(-1, 1, `${last} ${word}`);
    else lines.push((last === undefined ? firstPrefix : " ".repeat(firstPrefix.length)) + word);
  }
  return lines;
}
