import { expect, test } from "vitest";
import { closeConnection } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { addOffsetsToTxn } from "../../protocol/messages/add-offsets-to-txn.ts";
import { addPartitionsToTxn } from "../../protocol/messages/add-partitions-to-txn.ts";
import { endTxn } from "../../protocol/messages/end-txn.ts";
import { findCoordinator } from "../../protocol/messages/find-coordinator.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import { produce } from "../../protocol/messages/produce.ts";
import { txnOffsetCommit } from "../../protocol/messages/txn-offset-commit.ts";
import { batchBaseSequence, batchIsTransactional, batchProducerEpoch, Codec } from "../../records/batch.ts";
import { TransactionalProducer } from "./transactional-producer.ts";
import { ScriptedCluster, topicLedBy } from "../../../../test/support/simulated/scripted-cluster.ts";

type Step = "init" | "add" | "produce" | "group" | "offsets" | "end";

/** Broker 1 leads and coordinates groups; broker 2 coordinates transactions. Both have Kafka 2.7.1's versions. */
async function stage() {
  const cluster = await ScriptedCluster.start(2);
  cluster.topics = [topicLedBy("t", [1, 1])];
  cluster.serve(findCoordinator, 0, 3);
  cluster.serve(initProducerId, 0, 4);
  for (const api of [addPartitionsToTxn, addOffsetsToTxn, endTxn]) cluster.serve(api, 0, 2);
  cluster.serve(txnOffsetCommit, 0, 3);
  const seen: string[] = [];
  const script: Partial<Record<Step, (number | typeof closeConnection)[]>> = {};
  const answer = <T>(step: Step, details: string, respond: (code: number) => T) => {
    seen.push(`${step} ${details}`);
    const code = script[step]?.shift() ?? 0;
    return code === closeConnection ? closeConnection : respond(code);
  };
  let epoch = 0;
  cluster.every(findCoordinator, ({ keyType }) => ({
    errorCode: 0,
    nodeId: 1 + keyType,
    host: `kafka${1 + keyType}`,
    port: 9092,
    coordinators: [],
  }));
  cluster.on(2, initProducerId, ({ producerId, producerEpoch }) =>
    answer("init", `${producerId}/${producerEpoch}`, (errorCode) => ({
      errorCode,
      producerId: 7,
      producerEpoch: errorCode === 0 ? epoch++ : -1,
    })),
  );
  cluster.on(2, addPartitionsToTxn, ({ v3AndBelowTopics: topics }) =>
    answer("add", topics.flatMap(({ partitions }) => partitions).join(), (partitionErrorCode) => ({
      errorCode: 0,
      resultsByTransaction: [],
      resultsByTopicV3AndBelow: topics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode })),
      })),
    })),
  );
  cluster.on(2, addOffsetsToTxn, ({ groupId }) => answer("group", groupId, (errorCode) => ({ errorCode })));
  cluster.on(1, txnOffsetCommit, ({ memberId, generationId, topics }) =>
    answer("offsets", `${memberId}/${generationId} ${topics[0]?.partitions[0]?.committedOffset}`, (errorCode) => ({
      topics: [{ name: "in", partitions: [{ partitionIndex: 0, errorCode }] }],
    })),
  );
  cluster.on(2, endTxn, ({ committed }) =>
    answer("end", committed ? "commit" : "abort", (errorCode) => ({ errorCode })),
  );
  cluster.on(1, produce, ({ transactionalId, topicData }) => {
    const { index = -1, records } = topicData[0]?.partitionData[0] ?? {};
    const batch = Buffer.concat(records ?? []);
    expect([transactionalId, batchIsTransactional(batch, 0)]).toEqual(["id", true]);
    return answer(
      "produce",
      `${index} ${batchProducerEpoch(batch, 0)}/${batchBaseSequence(batch, 0)}`,
      (errorCode) => ({
        responses: [{ name: "t", partitionResponses: [{ index, errorCode, baseOffset: 0 }] }],
      }),
    );
  });
  const producer = new TransactionalProducer(cluster.client(), {
    transactionalId: "id",
    transactionTimeoutMs: 5000,
    codec: Codec.none,
    lingerMs: 5,
    batchBytes: 16_384,
    bufferBytes: 1_000_000,
    recordBytesMax: 1000,
    retries: 3,
    retryBackoffMs: 20,
    requestTimeoutMs: 1000,
    metadataTimeoutMs: 2000,
    metadataMaxAgeMs: 60_000,
  });
  const run = <T>(promise: Promise<T>) => cluster.world.settle(promise);
  const send = (partition = 0, bytes = 1) =>
    producer.send({ topic: "t", partition, key: null, value: Buffer.alloc(bytes) });
  await run(producer.init());
  await run(producer.begin());
  expect(seen.splice(0)).toEqual(["init -1/-1"]);
  /** What the next transaction sends, up to its first record. */
  const next = async () => {
    seen.length = 0;
    await run(producer.begin());
    await run(send());
    return seen;
  };
  return { producer, seen, script, run, send, next };
}

const OFFSETS = [{ topic: "in", partition: 0, offset: 42 }];
const MEMBER = { groupId: "g", memberId: "m", generation: 3 };

test("adds partitions and the group before writing to them, and keeps its sequence across transactions", async () => {
  const { producer, seen, run, send, next } = await stage();
  await run(Promise.all([send(0), send(1), producer.flush()]));
  await run(Promise.all([producer.sendOffsets(OFFSETS, MEMBER), producer.commit()]));
  expect(seen).toEqual(["add 0,1", "produce 0 0/0", "produce 1 0/0", "group g", "offsets m/3 42", "end commit"]);
  expect(await next()).toEqual(["add 0", "produce 0 0/1"]);
});

test("an empty transaction sends nothing", async () => {
  const { producer, seen, run } = await stage();
  await run(producer.commit());
  expect([seen, producer.state]).toEqual([[], "ready"]);
});

test("retries while the coordinator is busy or moving", async () => {
  const { producer, seen, script, run, send } = await stage();
  script.add = [ErrorCode.CONCURRENT_TRANSACTIONS, ErrorCode.NOT_COORDINATOR];
  script.end = [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS];
  await run(Promise.all([send(), producer.commit()]));
  expect(seen).toEqual(["add 0", "add 0", "add 0", "produce 0 0/0", "end commit", "end commit"]);
});

test("a failed record prevents the commit, and the next transaction has a new epoch", async () => {
  const { producer, seen, script, run, send, next } = await stage();
  script.produce = [0, ErrorCode.UNKNOWN_PRODUCER_ID];
  await run(send());
  const results = await run(Promise.allSettled([send(), producer.commit()]));
  expect(results).toMatchObject([0, 1].map(() => ({ reason: { code: "UNKNOWN_PRODUCER_ID" } })));
  expect(producer.state).toBe("doomed");
  await run(producer.abort());
  expect(seen.at(-1)).toBe("end abort");
  expect(await next()).toEqual(["init 7/0", "add 0", "produce 0 1/0"]);
});

test("a record that is too large prevents the commit", async () => {
  const { producer, run, send } = await stage();
  const results = await run(Promise.allSettled([send(0, 2000), producer.commit()]));
  expect(results).toMatchObject([0, 1].map(() => ({ reason: { code: "MESSAGE_TOO_LARGE" } })));
});

test("refused offsets prevent the commit", async () => {
  const { producer, script, run } = await stage();
  script.offsets = [ErrorCode.ILLEGAL_GENERATION];
  const results = await run(Promise.allSettled([producer.sendOffsets(OFFSETS, MEMBER), producer.commit()]));
  expect(results).toMatchObject([0, 1].map(() => ({ reason: { code: "ILLEGAL_GENERATION" } })));
  expect(producer.state).toBe("doomed");
});

test("an abort drops records that were not sent", async () => {
  const { producer, seen, run, send } = await stage();
  const results = await run(Promise.allSettled([send(), producer.abort()]));
  expect(results).toMatchObject([{ reason: { code: "ERR_TRANSACTION_ABORTED" } }, { status: "fulfilled" }]);
  expect(seen).toEqual([]);
});

test("bumps the epoch after a request that got no response, since it may still arrive", async () => {
  const { producer, script, run, send, next } = await stage();
  script.end = [closeConnection];
  await run(Promise.all([send(), producer.commit()]));
  expect(await next()).toEqual(["init 7/0", "add 0", "produce 0 1/0"]);
});

test("a commit whose outcome is unknown can be repeated but not aborted", async () => {
  const { producer, script, run, send } = await stage();
  await run(send());
  script.end = Array.from({ length: 100 }, () => ErrorCode.COORDINATOR_NOT_AVAILABLE);
  await expect(run(producer.commit())).rejects.toMatchObject({ code: "COORDINATOR_NOT_AVAILABLE" });
  await expect(producer.abort()).rejects.toMatchObject({ code: "ERR_TRANSACTION_STATE" });
  script.end = [];
  await run(producer.commit());
  expect(producer.state).toBe("ready");
});

test.each([ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH])("error %i ends the producer", async (code) => {
  const { producer, script, run, send } = await stage();
  script.add = [code];
  await expect(run(send())).rejects.toThrow(/another producer uses transactional ID id/);
  expect(producer.state).toBe("failed");
  await expect(producer.abort()).rejects.toMatchObject({ code: "PRODUCER_FENCED" });
});
