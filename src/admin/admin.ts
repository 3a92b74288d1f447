import { ClusterAdmin, outcomeText, type AdminOutcome } from "../kafka/client/admin/cluster-admin.ts";
import { GroupAdmin } from "../kafka/client/admin/group-admin.ts";
import type { KafkaClient } from "../kafka/client/kafka-client.ts";
import { ShareGroupAdmin } from "../kafka/client/admin/share-group-admin.ts";
import { TransactionAdmin } from "../kafka/client/admin/transaction-admin.ts";
import { ErrorCode, errorName } from "../kafka/protocol/error-codes.ts";
import { OperationalError } from "../lib/error.ts";

/** The clients that admin commands use. */
export interface Admin {
  readonly client: KafkaClient;
  readonly cluster: ClusterAdmin;
  readonly groups: GroupAdmin;
  readonly shareGroups: ShareGroupAdmin;
  readonly transactions: TransactionAdmin;
}

/** `changeTimeoutMs` is how long the cluster may take to apply one change. */
export function adminOf(client: KafkaClient, changeTimeoutMs: number): Admin {
  return {
    client,
    cluster: new ClusterAdmin(client, { timeoutMs: changeTimeoutMs }),
    groups: new GroupAdmin(client),
    shareGroups: new ShareGroupAdmin(client),
    transactions: new TransactionAdmin(client),
  };
}

/** Throws if the outcome is an error, with the error code's name as `code` and the broker's text as the message. */
export function throwIfFailed(outcome: AdminOutcome): void {
  if (outcome.code !== ErrorCode.NONE) throw new OperationalError(errorName(outcome.code), outcomeText(outcome));
}
