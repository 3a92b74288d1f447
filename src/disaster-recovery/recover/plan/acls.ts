import { aclText, aclKey, isPlaceholder, without } from "../../backup/access-keys.ts";
import { CLUSTER_NAME, WILDCARD, type Acl } from "../../../kafka/protocol/acls.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { PLACEHOLDER_PRINCIPAL } from "../../../kafka/marks/marks.ts";
import { mergeLists } from "../../rules/merge.ts";
import { offeredAcls, POLICIES } from "../../rules/policies.ts";
import type { PlanText } from "../orders.ts";
import { refusal, type BrokerReport, type Metadata } from "../report.ts";
import { isHeldByMajority } from "./diagnosis.ts";
import { isBackupNewer, isCompared, type SettingsComparison } from "./newest.ts";
import { listing } from "./text.ts";

/** Gives every resource its newest ACLs, and restricts those whose ACLs may be missing. */

interface AclsPlan extends PlanText {
  readonly added: readonly Acl[];
  readonly removed: readonly Acl[];
}

/** `unknownTopics` are those that neither ZooKeeper's data nor the backup has. */
export function planAcls(comparison: SettingsComparison, unknownTopics: readonly string[]): AclsPlan {
  const { metadata, hasMetadata, backup, survivors } = comparison;
  const stored = metadata?.access?.acls ?? [];
  const copied = backup?.manifest.acls ?? [];
  const newest = newestAcls(comparison);
  if (!hasMetadata && newest.length === 0) requireSuperUsers(survivors);
  const placeholders = placeholdersFor(comparison, unknownTopics, newest);
  const added = without([...newest, ...placeholders], stored);
  const removed = without(stored, [...newest, ...placeholders]);
  const texts = (acls: readonly Acl[]): string[] => acls.filter((acl) => !isPlaceholder(acl)).map(aclText);
  return {
    added,
    removed,
    steps: [
      ...listing("Add ACLs from the backup", "ACL", texts(added)),
      ...lineIf(
        added.some(isPlaceholder),
        `Restrict resources that may have lost their ACLs, with ACLs for ${PLACEHOLDER_PRINCIPAL}. Under ` +
          "allow.everyone.if.no.acl.found they would be open to everyone.",
      ),
      ...lineIf(removed.some(isPlaceholder), `Remove the ACLs for ${PLACEHOLDER_PRINCIPAL} that are no longer needed.`),
    ],
    losses: [
      ...listing("ACLs that the backup shows to have been removed", "ACL", texts(removed)),
      ...listing(
        "ACLs that only the backup has, because ZooKeeper's data is newer",
        "ACL",
        isCompared(comparison) ? texts(without(copied, newest)) : [],
      ),
    ],
    advice: lineIf(
      placeholders.length > 0,
      `Check and add your ACLs as a super user, and then remove those of ${PLACEHOLDER_PRINCIPAL}.`,
    ),
  };
}

/** Without the placeholders of an earlier run, which are planned again. */
function newestAcls(comparison: SettingsComparison): Acl[] {
  const { metadata, baseline, backup } = comparison;
  const realAcls = (of: Metadata | undefined): Acl[] => of?.access?.acls.filter((acl) => !isPlaceholder(acl)) ?? [];
  const versions = {
    present: realAcls(metadata),
    copied: offeredAcls("recover", backup?.manifest.acls ?? []),
    baseline: isBackupNewer(comparison, backup?.manifest.readMs.acls) ? realAcls(baseline) : undefined,
  };
  return mergeLists(POLICIES.recover.access, versions, aclKey).all;
}

function placeholdersFor(
  comparison: SettingsComparison,
  unknownTopics: readonly string[],
  newest: readonly Acl[],
): Acl[] {
  const { survivors, backup, metadata, cluster } = comparison;
  const isOpenWithoutAcl = survivors.some(({ settings }) => settings.authorizer?.allowsWithoutAcl === true);
  if (!isOpenWithoutAcl) return [];
  // A majority of the members has every change that the ensemble has committed.
  const hasAllAcls = cluster === "running" || isHeldByMajority(comparison);
  const hasEarlierPlaceholders = metadata?.access?.acls.some(isPlaceholder) === true;
  if (hasAllAcls && !hasEarlierPlaceholders) return [];
  const copiedMs = backup?.manifest.readMs.acls;
  const hasBackupReadAcls = copiedMs !== undefined || newest.length > 0;
  if (hasBackupReadAcls && isBackupNewer(comparison, copiedMs))
    return without(
      unknownTopics.map((name) => placeholder("Topic", name)),
      newest,
    );
  const everything = [placeholder("Topic"), placeholder("Group"), placeholder("TransactionalId")];
  // A broker that is no super user relies on the cluster being open.
  if (!survivors.some(needsAcls)) everything.unshift(placeholder("Cluster", CLUSTER_NAME));
  return everything;
}

function requireSuperUsers(survivors: readonly BrokerReport[]): void {
  const shutOut = survivors.find(needsAcls);
  if (shutOut === undefined) return;
  throw refusal(
    `the ACLs are lost, and broker ${shutOut.id} is not a super user, so the brokers would refuse each other. Add their ` +
      "principal to super.users, or give a backup that has the ACLs with --backup",
  );
}

function needsAcls({ settings }: BrokerReport): boolean {
  return settings.authorizer?.isSuperUser === false;
}

function placeholder(resourceType: Acl["resourceType"], name = WILDCARD): Acl {
  return {
    resourceType,
    name,
    patternType: "Literal",
    principal: PLACEHOLDER_PRINCIPAL,
    host: WILDCARD,
    operation: "All",
    permission: "Deny",
  };
}
