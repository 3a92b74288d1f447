import { findBackupFolder } from "../../disaster-recovery/backup/find-folder.ts";
import { requireManifest } from "../../disaster-recovery/backup/format/manifest.ts";
import { readMetadata } from "../../disaster-recovery/backup/format/metadata.ts";
import { readRates } from "../../disaster-recovery/backup/rates.ts";
import type { Host } from "../../host/host.ts";
import { absolutePath } from "../../host/real/system.ts";
import type { Backup, Plan, Situation } from "../../disaster-recovery/recover/orders.ts";
import { planRecovery, recentRecoveryMs } from "../../disaster-recovery/recover/plan/plan.ts";
import { refusal } from "../../disaster-recovery/recover/report.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";

/** What all forms of `odradek recover` share: their options, and how they show a plan. */

export interface RecoverOptions {
  readonly lost?: readonly number[];
  readonly backup?: string;
  readonly until?: number;
  readonly clusterId?: string;
  readonly offsetGap?: number;
  readonly topic?: readonly string[];
  readonly timeout: number;
  readonly plan?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

export function choicesOf(options: RecoverOptions): Omit<Situation, "reports" | "wallMs"> {
  const { lost = [], clusterId, offsetGap, topic: topics, timeout: timeoutMs } = options;
  return { lost, clusterId, offsetGap, topics, timeoutMs };
}

async function readBackup(host: Host, directory: string, untilMs: number): Promise<Backup | undefined> {
  const metadata = await readMetadata(host.disk, absolutePath(directory), untilMs);
  return metadata && { ...metadata, directory };
}

/** Undefined if the options name none. */
export async function backupOf(host: Host, { backup: given, until }: RecoverOptions): Promise<Backup | undefined> {
  if (given === undefined) {
    if (until !== undefined) throw refusal("--until selects a version of a backup. Name the backup with --backup");
    return undefined;
  }
  const root = await findBackupFolder(host.disk, absolutePath(given));
  const directory = root === absolutePath(given) ? given : root;
  const backup = await readBackup(host, directory, until ?? Infinity);
  if (backup !== undefined)
    return { ...backup, rates: await readRates(host, root, await requireManifest(host.disk, root)) };
  throw refusal(
    `${directory} has no metadata as old as ${new Date(until ?? 0).toISOString()}. Give --until a later time`,
  );
}

/** Reads the backup that the options name, if any, and plans. */
export async function planWithBackup(host: Host, options: RecoverOptions, situation: Situation): Promise<Plan> {
  const backup = await backupOf(host, options);
  if (backup === undefined) return planRecovery(situation);
  const recoveredMs = recentRecoveryMs(situation);
  const backupAtRecovery =
    recoveredMs === undefined
      ? undefined
      : await readBackup(host, backup.directory, Math.min(options.until ?? Infinity, recoveredMs));
  return planRecovery({ ...situation, backup, backupAtRecovery });
}

export function sectionLines(title: string, items: readonly string[]): string[] {
  return items.length === 0 ? [] : ["", title, ...items.map((text) => `  - ${text}`)];
}

/** Shows the plan, and calls `apply` unless there is nothing to do. `apply` asks first. Fails if the plan has left partitions unserved. */
export async function present(
  plan: Omit<Plan, "orders"> & { readonly hasChanges: boolean },
  options: RecoverOptions,
  io: AdminIo,
  apply: () => Promise<void>,
): Promise<number> {
  const say = options.json === true ? io.err : io.out;
  const { kind, summary, steps, losses, advice, remaining = [], hasChanges } = plan;
  const section = (title: string, lines: readonly string[]): void => {
    for (const line of sectionLines(title, lines)) say(line);
  };
  say(summary);
  section("Plan:", steps);
  section("What will be lost:", losses);
  section("What this plan leaves unserved:", remaining);
  // A run that is interrupted may have done all its work, so the next one no longer knows these steps.
  section(hasChanges ? "Afterwards:" : "Next:", advice);
  const changed = hasChanges && options.plan !== true;
  if (changed) {
    say("");
    await apply();
    say(advice.length === 0 ? "Done." : 'Done. Now take the steps that the plan lists under "Afterwards".');
  }
  const ok = !changed || remaining.length === 0;
  if (options.json === true) io.out(JSON.stringify({ ok, changed, kind, summary, steps, losses, advice, remaining }));
  if (ok) return ExitCode.ok;
  for (const line of remaining) io.err(line);
  return ExitCode.failed;
}
