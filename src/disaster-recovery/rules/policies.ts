import { isPlaceholder } from "../backup/access-keys.ts";
import type { Findings } from "../backup/transfer.ts";
import type { Acl } from "../../kafka/protocol/acls.ts";
import type { Precedence } from "./merge.ts";

/** The ways in which a backup or a file enters a cluster, and where they differ on purpose. */

export type Way = "renumber" | "refill" | "metadata-only" | "keep-offsets" | "recover" | "standby" | FileWay;
type FileWay = "apply" | "apply-prune";
export type RestoreWay = Exclude<Way, "recover" | "standby" | FileWay>;

interface Policy {
  /** For the configs of a topic that the cluster already has. */
  readonly topicConfigs: Precedence;
  /** For users, quotas, ACLs, group configs and defaults. */
  readonly access: Precedence;
  /** For the ACLs with which a recovery had closed resources when the backup ran. */
  readonly placeholderAcls: "taken" | "left-out";
}

interface RestorePolicy extends Policy {
  /** What it counts as if some of the access settings can't be restored, such as a password that the backup lacks. */
  readonly omissions: keyof Findings;
  readonly writesRecords: boolean;
  /** Whether applications use a topic while it gets records. Its configs must go on serving them, and delete nothing more. */
  readonly writesToLiveTopics: boolean;
  /** Which of the source's defaults it may set. The harmless ones delete no more records than the cluster's. */
  readonly defaults: "all" | "harmless" | "none";
  /** Whether it goes on without a topic that it can't describe. */
  readonly skipsUnreadableTopics: boolean;
}

export const POLICIES: Readonly<Record<RestoreWay, RestorePolicy> & Record<Way, Policy>> = {
  // Whoever created the topic or the user in this cluster chose its settings.
  renumber: {
    topicConfigs: "cluster-only",
    access: "cluster-wins",
    placeholderAcls: "taken",
    omissions: "notices",
    writesRecords: true,
    writesToLiveTopics: false,
    defaults: "all",
    skipsUnreadableTopics: false,
  },
  // The topic is in use, and its configs and ACLs may be newer than the backup's. So no access is even selected.
  refill: {
    topicConfigs: "cluster-only",
    access: "cluster-only",
    placeholderAcls: "left-out",
    omissions: "notices",
    writesRecords: true,
    writesToLiveTopics: true,
    defaults: "none",
    skipsUnreadableTopics: false,
  },
  // The settings are all that the operator wants. Placeholders that were removed would lock the applications out again.
  "metadata-only": {
    topicConfigs: "backup-wins",
    access: "cluster-wins",
    placeholderAcls: "left-out",
    omissions: "problems",
    writesRecords: false,
    writesToLiveTopics: false,
    defaults: "harmless",
    skipsUnreadableTopics: true,
  },
  // A client that was waiting for the topic may have created it, with none of its configs.
  "keep-offsets": {
    topicConfigs: "cluster-wins",
    access: "cluster-wins",
    placeholderAcls: "taken",
    omissions: "notices",
    writesRecords: true,
    writesToLiveTopics: false,
    defaults: "all",
    skipsUnreadableTopics: false,
  },
  // Both sides describe one cluster at different times, so a removal counts too.
  recover: {
    topicConfigs: "newer-wins",
    access: "newer-wins",
    placeholderAcls: "taken",
  },
  // It is to become what the source is, so a removal counts too. What was made for the standby itself stays.
  standby: {
    topicConfigs: "backup-only",
    access: "backup-followed",
    placeholderAcls: "taken",
  },
  // The file takes the place of the backup. Other teams have files too, so what it omits stays.
  apply: {
    topicConfigs: "backup-wins",
    access: "backup-wins",
    placeholderAcls: "left-out",
  },
  // For the names that the file owns.
  "apply-prune": {
    topicConfigs: "backup-only",
    access: "backup-only",
    placeholderAcls: "left-out",
  },
};

export function offeredAcls(way: Way, copied: readonly Acl[]): Acl[] {
  return copied.filter((acl) => POLICIES[way].placeholderAcls === "taken" || !isPlaceholder(acl));
}
