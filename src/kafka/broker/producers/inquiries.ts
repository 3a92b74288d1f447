import type { Decoded, Input } from "../../../codec/schema.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { NegotiatedConnection } from "../../client/connection/api-negotiation.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import type { Answer, Question, Testimony } from "../../coordinators/transaction/types.ts";
import { ANSWER_KINDS } from "../../protocol/extensions.ts";
import { TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import { listTransactions } from "../../protocol/messages/list-transactions.ts";
import { countPartitions } from "../../znodes/operations.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { PeerRequests, type Peers } from "./peer-requests.ts";

export interface InquiriesOptions {
  readonly peers: Peers;
  readonly transactions: Pick<TransactionCoordinator, "inquire">;
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
}

/** The broker is Apache's, or one of 0.12.0. */
type Reply = Testimony | "unsupported";

type Response = Decoded<typeof listTransactions.response>;

const UNKNOWN: Answer = { kind: "unknown" };

/** Asks all coordinators about open transactions, because a log does not have their transactional ids. */
export class Inquiries {
  readonly #options: InquiriesOptions;
  readonly #requests: PeerRequests<readonly Question[], Reply>;

  constructor(options: InquiriesOptions) {
    this.#options = options;
    this.#requests = new PeerRequests(options.peers, {
      name: "txn-inquirer",
      keyOf: () => 0,
      isDenial: (reply) => reply !== "unsupported" && reply.homes.length === 0,
      exchange: async (connection, [questions = []]) => new Map([[0, await this.#exchange(connection, questions)]]),
    });
  }

  /** Makes one attempt, with at most QUESTIONS_MAX. The answers are in the order of the questions, and none is "unknown". */
  async ask(questions: readonly Question[]): Promise<Answer[]> {
    const { peers, transactions } = this.#options;
    const homes = peers.metadata.partitions(TRANSACTION_STATE_TOPIC);
    const replies = new Map<number, Reply | undefined>();
    await Promise.all(
      Array.from(new Set(homes.map(({ leader }) => leader)), async (id) => {
        const asked = id === peers.brokerId ? transactions.inquire(questions) : this.#requests.send(id, questions);
        replies.set(id, await asked);
      }),
    );
    const testimonies = [...replies.values()].filter((reply) => typeof reply === "object");
    const known = questions.map((_, at) =>
      testimonies.map(({ answers }) => answers[at] ?? UNKNOWN).find(({ kind }) => kind !== "unknown"),
    );
    if (known.every((answer) => answer !== undefined)) return known;

    const hasReplied = homes.map(({ partition, leader, leaderEpoch }) => {
      const reply = replies.get(leader);
      if (typeof reply !== "object") return reply === "unsupported";
      return reply.homes.some((home) => home.partition === partition && home.leaderEpoch >= leaderEpoch);
    });
    const isComplete = hasReplied.every(Boolean) && homes.length === (await this.#homeCount());
    const mayBeElsewhere = [...replies.values()].includes("unsupported");
    const hasHadLoss = testimonies.some((one) => one.homes.some((home) => home.hasHadLoss));
    const answerIfUnknown = ({ isHeld }: Question): Answer => {
      if (!isComplete) return { kind: "busy" };
      return { kind: !mayBeElsewhere && (isHeld || hasHadLoss) ? "aborted" : "live" };
    };
    return questions.map((question, at) => known[at] ?? answerIfUnknown(question));
  }

  close(): void {
    this.#requests.close();
  }

  /** The metadata may still lack some partitions. Undefined if ZooKeeper is unavailable. */
  #homeCount(): Promise<number | undefined> {
    const counted = this.#options.zookeeper.run(countPartitions(TRANSACTION_STATE_TOPIC), { unlessStalled: true });
    return counted.then((count) => count ?? 0, ignoreOperational);
  }

  async #exchange(connection: NegotiatedConnection, questions: readonly Question[]): Promise<Reply> {
    if (!connection.served.has(listTransactions.key)) return "unsupported";
    // A broker that skips the questions lists the ids in this state, and there are none.
    const request = { stateFilters: ["Dead"], producerIdFilters: [], questions };
    const { response } = await connection.send(listTransactions, () => request, {
      timeoutMs: this.#options.peers.requestTimeoutMs,
    });
    if (response.answers.length > 0) return { homes: response.homes, answers: response.answers.map(decodeAnswer) };
    return response.errorCode === 0 ? "unsupported" : { homes: [], answers: [] };
  }
}

export function encodeAnswer(answer: Answer): NonNullable<Input<typeof listTransactions.response>["answers"]>[number] {
  const begin = "begin" in answer ? answer.begin : { leaderEpoch: -1, offset: -1 };
  return { kind: ANSWER_KINDS.indexOf(answer.kind), ...begin };
}

function decodeAnswer({ kind: code, leaderEpoch, offset }: Response["answers"][number]): Answer {
  const kind = ANSWER_KINDS[code] ?? "busy";
  return kind === "committedAt" || kind === "committedUpTo" ? { kind, begin: { leaderEpoch, offset } } : { kind };
}
