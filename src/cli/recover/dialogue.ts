import { readCredentials, requireManifest } from "../../backup/format/manifest.ts";
import type { Disk } from "../../host/disk.ts";
import { absolutePath } from "../../host/real/system.ts";
import type { Backup, Plan } from "../../recover/orders.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { ExitCode } from "../io/command-io.ts";

/** What both forms of `odradek recover` share: their options, and how they show a plan. */

export interface RecoverOptions {
  readonly lost?: readonly number[];
  readonly backup?: string;
  readonly clusterId?: string;
  readonly plan?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

export async function readBackup(disk: Disk, { backup }: RecoverOptions): Promise<Backup | undefined> {
  if (backup === undefined) return undefined;
  const manifest = await requireManifest(disk, absolutePath(backup));
  return { manifest, credentials: await readCredentials(disk, absolutePath(backup), manifest) };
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
    if (lines.length > 0) for (const line of ["", title, ...lines.map((text) => `  - ${text}`)]) say(line);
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
