import { Begins } from "./begins.ts";
import { includes } from "./transitions.ts";
import type { Answer, Question, StoredTransaction } from "./types.ts";

/** What a coordinator tells a leader about an open transaction. See "After a loss" in docs/internals/transactions.md. */

/** The producer id may be the one of the id's last commit, which a new one has replaced since. */
export function isLive(stored: StoredTransaction, producerId: number): boolean {
  return stored.producerId === producerId && stored.retiredEpoch === undefined;
}

/** Whether the producer could still commit the transaction that is open in the partition. */
export function mayStillCommit(stored: StoredTransaction, question: Question): boolean {
  return stored.state === "Ongoing" && isLive(stored, question.producerId) && includes(stored, question);
}

/** Call unless `mayStillCommit`. */
export function answerOf(stored: StoredTransaction, question: Question): Answer {
  const { commit } = stored;
  const { producerId, producerEpoch } = question;
  const isAbortFree =
    isLive(stored, producerId) && stored.producerEpoch === producerEpoch && stored.isAbortFree === true;
  if (isAbortFree) return { kind: "committed" };
  if (commit?.producerId !== producerId || commit.producerEpoch !== producerEpoch) return { kind: "aborted" };
  const begin = Begins.unpack(commit.begins).of(question);
  if (begin === undefined) return { kind: "aborted" };
  return { kind: commit.isAbortFree ? "committedUpTo" : "committedAt", begin };
}
