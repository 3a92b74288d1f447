import type { AdminOutcome } from "../../../kafka/client/admin/cluster-admin.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { orFailure } from "../../backup/save/attempts.ts";
import type { Transfer } from "../../backup/transfer.ts";
import type { Writing } from "../../writer/copy-requests.ts";
import { accessProblem } from "../plan/access.ts";
import type { Selection } from "../select/selection.ts";

/** What every part of a run has at hand. */
export interface Execution extends Writing, Pick<Selection, "way" | "manifest" | "options"> {
  readonly transfer: Transfer;
  readonly clusterId: string | null;
  /** In a dry run, the brokers check the requests without applying them. */
  readonly validateOnly: boolean;
}

export function requireDone(what: string, { code, message }: AdminOutcome): void {
  if (code !== ErrorCode.NONE) throw brokerError(`failed to ${what}`, code, message);
}

/** Returns how many of the items were set: the result of `work`, or else all. A failure is a problem, and counts as none. */
export async function attempt<T>(
  transfer: Transfer,
  what: string,
  items: readonly T[],
  work: (items: readonly T[]) => Promise<number | void>,
): Promise<number> {
  const result = items.length === 0 ? 0 : await orFailure(work(items));
  if (!(result instanceof Error)) return result ?? items.length;
  transfer.problems.push(accessProblem(what, result));
  return 0;
}
