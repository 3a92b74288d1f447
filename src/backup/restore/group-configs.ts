import { outcomeText, type AdminOutcome } from "../../kafka/client/cluster-admin.ts";
import { ErrorCode, errorName } from "../../kafka/protocol/error-codes.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { errorCode } from "../../lib/error.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { readGroupSettings, type GroupSettings } from "../cluster-reads.ts";
import type { GroupConfig } from "../format/manifest.ts";
import { orFailure } from "../save/attempts.ts";
import { REQUESTS_AT_ONCE, type Transfer } from "../transfer.ts";

/** Sets the configs that the groups lack. Returns the number of groups that got one. */
export async function restoreGroupConfigs(
  transfer: Transfer,
  stored: readonly GroupConfig[],
  onLeftOut: (line: string) => void,
): Promise<number> {
  if (stored.length === 0) return 0;
  const names = stored.map(({ group }) => group);
  // Kafka 2.7.1 can't parse a request for a group's configs.
  const listed = await orFailure(transfer.admin.cluster.configuredGroups());
  if (errorCode(listed) === "ERR_UNSUPPORTED_VERSION") {
    onLeftOut(`This cluster has no group configs, so those of ${someOf(names)} are left out.`);
    return 0;
  }
  const present = await readGroupSettings(transfer.admin, names);
  const changed: string[] = [];
  await forEach(stored, REQUESTS_AT_ONCE, async (one) => {
    const settings = must(present.get(one.group), "the group's configs");
    if (await addMissing(transfer, one, settings)) changed.push(one.group);
  });
  if (changed.length > 0)
    transfer.notice(`Configs are added to ${counted(changed.length, "group")}: ${someOf(changed.toSorted())}.`);
  return changed.length;
}

/** Returns whether the group got a config. */
async function addMissing(
  transfer: Transfer,
  { group, configs }: GroupConfig,
  { code, overrides }: GroupSettings,
): Promise<boolean> {
  if (code !== ErrorCode.NONE) {
    transfer.problems.push(`The configs of group ${group} were not restored: the broker returned ${errorName(code)}.`);
    return false;
  }
  const missing: { kind: "set"; name: string; value: string }[] = [];
  for (const [name, value] of Object.entries(configs)) {
    const found = overrides[name];
    if (found === undefined) missing.push({ kind: "set", name, value });
    else if (found !== value) transfer.notice(`The config ${name} of group ${group} stays ${found}, not ${value}.`);
  }
  if (missing.length === 0) return false;
  const alter = (changes: typeof missing): Promise<AdminOutcome> =>
    transfer.admin.cluster.alterConfigs({ type: "group", name: group }, changes, { validateOnly: transfer.isDryRun });
  if ((await alter(missing)).code === ErrorCode.NONE) return true;

  // A timing outside this cluster's bounds must not cost a queue its isolation level.
  let isChanged = false;
  for (const change of missing) {
    const outcome = await alter([change]);
    if (outcome.code === ErrorCode.NONE) isChanged = true;
    else
      transfer.problems.push(`The config ${change.name} of group ${group} was not restored: ${outcomeText(outcome)}.`);
  }
  return isChanged;
}
