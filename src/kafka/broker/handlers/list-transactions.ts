import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Clock } from "../../../host/clock.ts";
import { compileRe2 } from "../../../lib/text/re2.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import { TRANSACTION_STATES } from "../../coordinators/transaction/types.ts";
import { isAuthorized, onCluster, onTransactionalId, type Action } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { PAUSE_OUTCOMES, QUESTIONS_MAX } from "../../protocol/extensions.ts";
import { listTransactions } from "../../protocol/messages/list-transactions.ts";
import { encodeAnswer } from "../producers/inquiries.ts";

type Request = Decoded<typeof listTransactions.request>;

/** Kafka has two more states, in which no id is ever listed. */
const KNOWN_STATES = new Set<string>([...TRANSACTION_STATES, "Dead", "PrepareEpochFence"]);
const LOADING = { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, unknownStateFilters: [], transactionStates: [] };

/**
 * ListTransactions, versions 0 to 2 (KIP-664, KIP-994, KIP-1152): this coordinator's transactional ids that pass all filters and
 * that the client may describe. Source: TransactionStateManager.listTransactionStates at 3.8.0.
 * With a tagged field of ours, it begins or ends a pause instead, or answers a leader's questions about open transactions.
 */
export function listTransactionsRoute(transactions: TransactionCoordinator, clock: Clock): Route {
  return route(listTransactions, requiredActions, async (request, context) => {
    if (request.questions.length > 0) return answer(transactions, request);
    if (isAboutPause(request)) return changePause(transactions, request);
    const { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern: text } = request;
    const pattern = text === null || text === "" ? undefined : compileRe2(text);
    if (typeof pattern === "string")
      return { errorCode: ErrorCode.INVALID_REGULAR_EXPRESSION, unknownStateFilters: [], transactionStates: [] };
    const { view } = transactions;
    const states = new Set(stateFilters.filter((state) => KNOWN_STATES.has(state)));
    const producerIds = new Set<unknown>();
    await context.pace.map(producerIdFilters, (id) => producerIds.add(id));
    if (view.isLoading) return LOADING;
    const owned = view.ownedPartitions.join();
    const startedBefore = durationFilter < 0 ? Infinity : clock.wallMs() - durationFilter;
    const transactionStates = [];
    for (const [transactionalId, { state, producerId, startWallMs }] of view.transactions()) {
      if (context.pace.spend(pattern?.costOf(transactionalId.length) ?? 1)) await context.pace.pause();
      if (stateFilters.length > 0 && !states.has(state)) continue;
      if (producerIds.size > 0 && !producerIds.has(producerId)) continue;
      if (pattern?.matches(transactionalId) === false) continue;
      if (startWallMs < startedBefore && isAuthorized(context, onTransactionalId("Describe", transactionalId)))
        transactionStates.push({ transactionalId, producerId, transactionState: state });
    }
    // A partition that moved meanwhile was listed in part.
    if (view.ownedPartitions.join() !== owned) return LOADING;
    const unknownStateFilters = stateFilters.filter((state) => !states.has(state));
    return { errorCode: ErrorCode.NONE, unknownStateFilters, transactionStates };
  });
}

function isAboutPause({ beginPause, endPause }: Request): boolean {
  return beginPause !== 0 || endPause !== 0;
}

function requiredActions(request: Request): Action[] {
  if (request.questions.length > 0) return [onCluster("ClusterAction")];
  return isAboutPause(request) ? [onCluster("Alter")] : [];
}

async function answer(
  transactions: TransactionCoordinator,
  { questions }: Request,
): Promise<Input<typeof listTransactions.response>> {
  const empty = { unknownStateFilters: [], transactionStates: [] };
  if (questions.length > QUESTIONS_MAX) return { ...empty, errorCode: ErrorCode.INVALID_REQUEST };
  const { homes, answers } = await transactions.inquire(questions);
  return { ...empty, errorCode: ErrorCode.NONE, homes, answers: answers.map(encodeAnswer) };
}

async function changePause(
  transactions: TransactionCoordinator,
  { beginPause, endPause, reserveMs }: Request,
): Promise<Input<typeof listTransactions.response>> {
  const begins = endPause === 0;
  const outcome = begins ? await transactions.beginPause(beginPause, reserveMs) : transactions.endPause(endPause);
  const response = {
    errorCode: ErrorCode.NONE,
    unknownStateFilters: [],
    transactionStates: [],
    pauseOutcome: PAUSE_OUTCOMES.indexOf(outcome),
  };
  if (!begins || outcome !== "quiet") return response;
  const { view } = transactions;
  const openProducers = Array.from(view.transactions("open"), ([, { producerId }]) => producerId);
  return { ...response, pausedPartitions: view.ownedPartitions, openProducers };
}
