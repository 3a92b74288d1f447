import type { Prng } from "../../src/lib/prng.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { deleteRecords } from "../../src/kafka/protocol/messages/delete-records.ts";
import { orUndefined } from "../kafka/client.ts";
import { transactionalProducer } from "../kafka/transaction-clients.ts";
import type { Entry } from "./ledger.ts";
import type { Site } from "./site.ts";

/** Has small segments, and keeps about four of them. */
export const JOURNAL = { topic: "journal", partition: 0 } as const;

/** A step in the life of the log, while two transactions are open in it. */
export type RetentionStep =
  /** Both transactions write a record, and another producer writes `count`. */
  | { readonly kind: "write"; readonly count: number }
  /** Deletes all but the last `keep` records. */
  | { readonly kind: "deleteRecords"; readonly keep: number }
  /** Writes until retention has deleted all that the log held before. */
  | { readonly kind: "retention" }
  /** The broker stays down until the next restart, or until the transactions have ended. */
  | { readonly kind: "stop"; readonly broker: number; readonly how: "cleanly" | "kill" }
  | { readonly kind: "restartAll"; readonly how: "cleanly" | "kill" };

export interface Retention {
  readonly steps: readonly RetentionStep[];
  /** How each transaction ends. A fenced one is aborted by its producer's successor. */
  readonly ends: readonly ("commit" | "abort" | "fence")[];
  /** Steps after the transactions have ended. */
  readonly afterwards: readonly RetentionStep[];
}

export function drawRetention(draws: Prng): Retention {
  const how = () => draws.pick(["cleanly", "kill"] as const);
  const write = (): RetentionStep => ({ kind: "write", count: draws.between(1, 6) });
  const cut = (): RetentionStep =>
    draws.chance(1, 4) ? { kind: "retention" } : { kind: "deleteRecords", keep: draws.below(8) };
  const restart = (): RetentionStep[] => (draws.chance(1, 2) ? [{ kind: "restartAll", how: how() }] : []);
  const stop: RetentionStep[] = draws.chance(1, 2) ? [{ kind: "stop", broker: draws.between(1, 3), how: how() }] : [];
  return {
    steps: [write(), ...stop, write(), cut(), ...restart(), ...(draws.chance(1, 2) ? [write()] : [])],
    ends: [0, 1].map(() => draws.pick(["commit", "abort", "abort", "fence"] as const)),
    afterwards: [
      ...(draws.chance(1, 3) ? [{ kind: "deleteRecords", keep: draws.between(2, 8) } as const] : []),
      ...restart(),
    ],
  };
}

const TIMEOUT_MS = 900_000;

/** The start of a log moves into, or past, transactions that are still open. */
export async function retainBesideTransactions(site: Site, { steps, ends, afterwards }: Retention): Promise<void> {
  const { world } = site;
  await site.createTopic(JOURNAL.topic, [[1, 2, 3]], { "segment.bytes": "1024", "retention.bytes": "4096" });
  const client = site.newClient();
  const initialized = async (id: number) => {
    const producer = transactionalProducer(client, `journal-${id}`, TIMEOUT_MS);
    while (!(await succeeds(producer.init()))) await client.pause(200);
    return producer;
  };
  const transactions = await world.settle(
    Promise.all(ends.map(async (end, id) => ({ id, end, producer: await initialized(id), entries: [] as Entry[] }))),
  );
  for (const { producer } of transactions) await world.settle(producer.begin());
  for (const step of steps) {
    if (step.kind === "write")
      for (const { producer, entries } of transactions)
        entries.push(await world.settle(site.send(producer, JOURNAL.topic, JOURNAL.partition)));
    await take(site, step);
  }
  for (const { id, end, producer, entries } of transactions) {
    const commits = end === "commit" && producer.state === "open";
    const ended = end !== "fence" && (await world.settle(succeeds(commits ? producer.commit() : producer.abort())));
    if (!ended) await world.settle(initialized(id));
    for (const entry of entries) entry.fate = commits ? (ended ? "served" : "unknown") : "hidden";
  }
  await world.settle(client.close());
  for (const step of afterwards) await take(site, step);
}

async function take(site: Site, step: RetentionStep): Promise<void> {
  const { cluster, convergence, admin } = site;
  const leader = () => site.replicas([JOURNAL.topic]).find(({ isLeader }) => isLeader);
  const endOffset = (): number => Math.max(...site.replicas([JOURNAL.topic]).map(({ log }) => log.highWatermark));
  switch (step.kind) {
    case "write":
      return site.write(JOURNAL.topic, step.count);
    case "deleteRecords": {
      const name = partitionName(JOURNAL.topic, JOURNAL.partition);
      const offset = Math.max(site.deletedBelow.get(name) ?? 0, endOffset() - step.keep);
      site.deletedBelow.set(name, offset);
      const partitions = [{ partitionIndex: JOURNAL.partition, offset }];
      const request = { topics: [{ name: JOURNAL.topic, partitions }], timeoutMs: 2000 };
      const ask = async (): Promise<void> => {
        for (; ; await admin.pause(200)) {
          const response = await orUndefined(admin.send(leader()?.leaderId ?? 1, deleteRecords, 1, request));
          if (response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE) return;
        }
      };
      return convergence.within("records can be deleted", ask(), () => JOURNAL.topic);
    }
    case "retention": {
      const before = endOffset();
      await site.write(JOURNAL.topic, 26);
      return site.until("retention deletes segments", () => (leader()?.log.startOffset ?? 0) >= before);
    }
    case "stop":
      await site.stop(step.broker, step.how);
      return site.failOver(JOURNAL.topic);
    case "restartAll":
      for (const id of cluster.brokerIds) await site.stop(id, step.how);
      for (const node of cluster.brokers) cluster.restart(node);
      await convergence.agreed({ preferred: false });
      return site.failOver(JOURNAL.topic);
  }
}

async function succeeds(promise: Promise<unknown>): Promise<boolean> {
  return (await orUndefined(promise.then(() => true))) === true;
}
