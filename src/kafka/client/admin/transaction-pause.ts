import { errorCode } from "../../../lib/error.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { PAUSE_OUTCOMES, type PauseOutcome } from "../../protocol/extensions.ts";
import { listTransactions } from "../../protocol/messages/list-transactions.ts";
import type { KafkaClient } from "../kafka-client.ts";

export interface PauseReply {
  readonly broker: number;
  readonly outcome: PauseOutcome | "unsupported" | "denied";
  /** The partitions of `__transaction_state` that the broker coordinates. */
  readonly partitions: readonly number[];
  /** The producers that have an open transaction there. */
  readonly openProducers: readonly number[];
}

const TIMEOUT_MS = 5000;

/** Makes one attempt to begin or end a pause of the broker's transaction coordinator. A pause's id is positive. */
export async function sendPause(
  client: KafkaClient,
  broker: number,
  action: { readonly beginPause: number; readonly reserveMs?: number } | { readonly endPause: number },
): Promise<PauseReply> {
  // A broker that skips the tagged fields lists nothing for this state.
  const request = { stateFilters: ["Dead"], producerIdFilters: [], ...action };
  try {
    const { response } = await client.send(broker, listTransactions, () => request, { timeoutMs: TIMEOUT_MS });
    const isDenied = response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED;
    const outcome = isDenied ? "denied" : (PAUSE_OUTCOMES[response.pauseOutcome] ?? "unsupported");
    return { broker, outcome, partitions: response.pausedPartitions, openProducers: response.openProducers };
  } catch (error) {
    if (errorCode(error) !== "ERR_UNSUPPORTED_VERSION") throw error;
    return { broker, outcome: "unsupported", partitions: [], openProducers: [] };
  }
}
