import { Option } from "commander";
import type { Admin } from "../../../admin/admin.ts";
import { harmLines, isHarmful, surveyHarm, type TopicChange } from "../../../admin/harm.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { canAsk, requireConsent } from "../../io/consent.ts";
import type { DryRunOptions } from "../../options/dry-run.ts";

export interface HarmOptions extends DryRunOptions {
  readonly yes?: boolean;
}

export function yesOption(): Option {
  return new Option("-y, --yes", "do not ask on a terminal before records are deleted");
}

/** A script's real run neither shows the harm nor asks. */
export function showsHarm({ dryRun }: HarmOptions): boolean {
  return dryRun === true || canAsk();
}

/** Says on stderr what the changes delete. Throws ERR_CANCELLED if the user does not agree. */
export async function confirmHarm(
  admin: Admin,
  changes: readonly TopicChange[],
  options: HarmOptions,
  io: AdminIo,
): Promise<void> {
  if (!showsHarm(options)) return;
  const harms = (await surveyHarm(admin, changes)).filter(isHarmful);
  for (const line of harms.flatMap(harmLines)) io.err(line);
  if (harms.length > 0 && options.dryRun !== true) await requireConsent("Delete these records?", options);
}
