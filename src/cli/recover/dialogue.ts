import { readMetadata } from "../../disaster-recovery/backup/format/metadata.ts";
import type { Disk } from "../../host/disk.ts";
import { absolutePath } from "../../host/real/system.ts";
import type { Backup, Plan, Situation } from "../../disaster-recovery/recover/orders.ts";
import { planRecovery, recentRecoveryMs } from "../../disaster-recovery/recover/plan/plan.ts";
import { refusal } from "../../disaster-recovery/recover/report.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";

/** What both forms of `odradek recover` share: their options, and how they show a plan. */

export interface RecoverOptions {
  readonly lost?: readonly number[];
  readonly backup?: string;
  readonly until?: number;
  readonly clusterId?: string;
  readonly offsetGap: number;
  readonly plan?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

/** Reads the backup that the options name, if any, and plans. */
export async function planWithBackup(disk: Disk, options: RecoverOptions, situation: Situation): Promise<Plan> {
  const { backup: directory, until = Infinity } = options;
  if (directory === undefined) {
    if (options.until !== undefined)
      throw refusal("--until selects a version of a backup. Name the backup with --backup");
    return planRecovery(situation);
  }
  const readUntil = async (ms: number): Promise<Backup | undefined> => {
    const metadata = await readMetadata(disk, absolutePath(directory), ms);
    return metadata && { ...metadata, directory };
  };
  const backup = await readUntil(until);
  if (backup === undefined)
    throw refusal(`${directory} has no metadata as old as ${new Date(until).toISOString()}. Give --until a later time`);
  const recoveredMs = recentRecoveryMs(situation);
  const backupAtRecovery = recoveredMs === undefined ? undefined : await readUntil(Math.min(until, recoveredMs));
  return planRecovery({ ...situation, backup, backupAtRecovery });
}

export function sectionLines(title: string, items: readonly string[]): string[] {
  return items.length === 0 ? [] : ["", title, ...items.map((text) => `  - ${text}`)];
}

/** Shows the plan, and calls `apply` unless there is nothing to do. `apply` asks first. */
export async function present(
  plan: Plan,
  options: RecoverOptions,
  io: AdminIo,
  apply: () => Promise<void>,
): Promise<number> {
  const say = options.json === true ? io.err : io.out;
  const { kind, summary, steps, losses, advice } = plan;
  const section = (title: string, lines: readonly string[]): void => {
    for (const line of sectionLines(title, lines)) say(line);
  };
  say(summary);
  section("Plan:", steps);
  section("What will be lost:", losses);
  const changed = plan.orders.length > 0 && options.plan !== true;
  if (changed) {
    say("");
    await apply();
    say("Done.");
  }
  section(changed || plan.orders.length === 0 ? "Next:" : "Afterwards:", advice);
  if (options.json === true) io.out(JSON.stringify({ ok: true, changed, kind, summary, steps, losses, advice }));
  return ExitCode.ok;
}
