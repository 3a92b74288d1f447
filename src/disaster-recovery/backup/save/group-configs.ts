import { ErrorCode, errorName } from "../../../kafka/protocol/error-codes.ts";
import { errorCode } from "../../../lib/error.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { readGroupSettings } from "../cluster-reads.ts";
import type { GroupConfig, Manifest } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import { readApart } from "./attempts.ts";

export interface GroupConfigs {
  /** Sorted by group. A group whose configs could not be read has those of the run before. */
  readonly groups: GroupConfig[];
  /** Whether this run has read the configs of every group. */
  readonly isComplete: boolean;
}

/** Reads the configs of all groups that have some. Such a group need not exist yet. */
export async function readGroupConfigs(
  transfer: Transfer,
  { groupConfigs: earlier }: Manifest,
  shareGroups: ReadonlySet<string>,
): Promise<GroupConfigs> {
  const unchanged = { groups: earlier, isComplete: false };
  const fail = ({ message }: Error): GroupConfigs => {
    transfer.reportUnread("groupConfigs", `The group configs were not copied: ${message}.`);
    return unchanged;
  };
  const listed = await readApart(transfer, ({ cluster }) => cluster.configuredGroups());
  if (errorCode(listed) === "ERR_UNSUPPORTED_VERSION") return unchanged;
  // Reading the quotas needs the same right, and reports its lack. Such a user may still describe the groups that we know.
  const isListDenied = errorCode(listed) === "CLUSTER_AUTHORIZATION_FAILED";
  if (listed instanceof Error && !isListDenied) return fail(listed);

  const stored = new Map(earlier.map(({ group, configs }) => [group, configs]));
  const names = new Set([...(listed instanceof Error ? shareGroups : listed), ...stored.keys()]);
  const described = await readApart(transfer, (admin) => readGroupSettings(admin, [...names].toSorted()));
  if (described instanceof Error) return fail(described);

  const groups: GroupConfig[] = [];
  const refused = new Map<string, number>();
  for (const [group, { code, overrides }] of described) {
    if (code !== ErrorCode.NONE) refused.set(group, code);
    const configs = code === ErrorCode.NONE ? overrides : (stored.get(group) ?? {});
    if (Object.keys(configs).length > 0) groups.push({ group, configs });
  }
  reportRefused(transfer, refused, shareGroups);
  return { groups, isComplete: !isListDenied && refused.size === 0 };
}

/** A share group's configs decide which records it gets. Those of other groups are only timings. */
function reportRefused(transfer: Transfer, codes: ReadonlyMap<string, number>, shareGroups: ReadonlySet<string>): void {
  const [code] = codes.values();
  if (code === undefined) return;
  const groups = [...codes.keys()];
  const line =
    `The configs of ${counted(groups.length, "group")} (${someOf(groups)}) were not copied, and any earlier ones are ` +
    `kept: the broker returned ${errorName(code)}.`;
  if (groups.some((group) => shareGroups.has(group))) transfer.problems.push(line);
  else transfer.warn(line);
}
