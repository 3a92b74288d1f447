// @tier release
import { expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { ZERO_UUID } from "../../../codec/model.ts";
import { Prng } from "../../../lib/prng.ts";
import { ErrorCode, errorName } from "../../protocol/error-codes.ts";
import { buildEndTxnMarker } from "../../records/control.ts";
import { buildBatch } from "../../records/build.ts";
import { append, FollowerClock } from "../../replication/testing/partition-bench.ts";
import { acls, FetchBench, TestConnection } from "../testing/fetch-bench.ts";

const SEEDS = shortOrFull(38, 380);
const FETCHES = 60;
const TOPICS = ["a", "b", "c"];
const PLACES = TOPICS.flatMap((topic) => [0, 1, 2].map((index) => ({ topic, index, name: `${topic}-${index}` })));
const WAIT_MS = 2000;
/** What the fetches must have met between them. */
const KINDS = [
  ..."FENCED_LEADER_EPOCH KAFKA_STORAGE_ERROR NOT_LEADER_OR_FOLLOWER OFFSET_OUT_OF_RANGE".split(" "),
  ..."TOPIC_AUTHORIZATION_FAILED UNKNOWN_LEADER_EPOCH UNKNOWN_TOPIC_ID UNKNOWN_TOPIC_OR_PARTITION".split(" "),
  ..."UNSUPPORTED_COMPRESSION_TYPE aborted diverging empty records redirected".split(" "),
  ...[0, 0.25, 1].map((share) => `waited ${share}`),
];

/** A broker whose partitions, topics and ACLs change at random. */
class Changing {
  // Small enough that some reads need the files.
  bench = new FetchBench({ tailBytesMax: 8000 });
  acls = acls();
  ids = new Map();
  #sequences = new Map();

  constructor(draws) {
    this.draws = draws;
    this.acls.grant(...TOPICS);
    for (const topic of TOPICS) this.#create(topic);
  }

  #create(topic) {
    const { topicIds } = this.bench;
    topicIds.names.delete(this.ids.get(topic));
    topicIds.version++;
    this.ids.set(topic, `${topic}${topicIds.version}`);
    topicIds.names.set(this.ids.get(topic), topic);
    for (const { name } of PLACES.filter((place) => place.topic === topic))
      this.bench.add(name, { replicas: [1, 2], isr: [1] });
  }

  #become(partition, leader, isr) {
    const leaderEpoch = partition.leaderEpoch + 1;
    partition.become({ leader, leaderEpoch, isr, replicas: [1, 2], zkVersion: 0 });
  }

  #write(partition) {
    const { log } = partition;
    if (partition.isLeader) return append(partition, { count: this.draws.between(1, 3), bytes: 100 });
    const record = { key: null, value: Buffer.alloc(50), timestamp: 1 };
    const records = buildBatch([record], { baseOffset: log.endOffset, leaderEpoch: partition.leaderEpoch });
    const data = { records, highWatermark: log.endOffset + this.draws.below(2), logStartOffset: 0 };
    return partition.appendAsFollower(partition.leaderEpoch, data, () => undefined);
  }

  #transact(partition) {
    if (!partition.isLeader) return undefined;
    const baseSequence = this.#sequences.get(partition) ?? 0;
    this.#sequences.set(partition, baseSequence + 1);
    if (baseSequence % 2 === 0)
      return append(partition, { producerId: 7, producerEpoch: baseSequence, baseSequence: 0, transactional: true });
    const outcome = { committed: this.draws.chance(1, 2), coordinatorEpoch: 0, timestamp: 1000 };
    const marker = buildEndTxnMarker(7, baseSequence - 1, outcome);
    return partition.append(marker, { origin: "coordinator", inSyncMin: 0 }, () => undefined);
  }

  change() {
    const { bench, draws } = this;
    const { topic, index, name } = draws.pick(PLACES);
    const partition = bench.partitions.get(name);
    const ofTopic = [...bench.partitions.values()].filter((one) => one.topic === topic);
    const roll = draws.below(100);
    if (!partition.isRunning) {
      if (ofTopic.some(({ isRunning }) => isRunning)) this.#become(partition, 1, [1]);
      // The bench can create a partition only twice.
      else if (!partition.log.directory.includes("again")) this.#create(topic);
      else for (const one of ofTopic) this.#become(one, 1, [1]);
    } else if (roll < 45) this.#write(partition);
    else if (roll < 60) this.#transact(partition);
    else if (roll < 68) new FollowerClock(bench, 2).fetch(partition, partition.log.writtenOffset);
    else if (roll < 74) partition.log.advanceStartOffset(partition.log.lastStableOffset);
    else if (roll < 84) this.#become(partition, draws.pick([1, 1, 1, 2]), draws.pick([[1], [1], [1, 2]]));
    else if (roll < 92) this.acls.grant(...TOPICS.filter(() => draws.chance(7, 8)));
    else if (roll < 95) bench.setCompressionType(draws.pick(["zstd", "producer", "producer", "producer"]));
    else if (roll < 97) partition.stop(ErrorCode.KAFKA_STORAGE_ERROR);
    else if (roll < 98) bench.metadata.remove(topic, index);
    else if (roll < 99) for (const one of ofTopic) one.stop(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    else bench.sessions.remembered.clear();
  }
}

/** Mostly behaves as librdkafka does, so that most partitions are requested as before. */
class Consumer {
  #listed;
  #fields = { isolationLevel: 0, rackId: "" };
  #principal = "ANONYMOUS";

  constructor(broker, apiVersion) {
    this.broker = broker;
    this.apiVersion = apiVersion;
    const limits = { fetchOffset: 0, currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: 1e6 };
    this.#listed = PLACES.map((place) => ({ ...place, ...limits, topicId: broker.ids.get(place.topic) }));
  }

  #move(one) {
    const { draws, bench, ids } = this.broker;
    const { log, leaderEpoch } = bench.partitions.get(one.name);
    if (draws.chance(2, 3)) {
      one.fetchOffset = this.#fields.isolationLevel === 1 ? log.lastStableOffset : log.highWatermark;
      one.topicId = ids.get(one.topic);
      if (one.currentLeaderEpoch !== -1) one.currentLeaderEpoch = leaderEpoch;
      if (one.lastFetchedEpoch !== -1) one.lastFetchedEpoch = draws.pick([-1, leaderEpoch]);
    }
    if (!draws.chance(1, 15)) return;
    const roll = draws.below(4);
    if (roll === 0) one.fetchOffset = draws.below(log.endOffset + 2);
    if (roll === 1) one.partitionMaxBytes = draws.pick([0, 150, 1e6]);
    if (roll === 2 && this.apiVersion >= 9) one.currentLeaderEpoch = leaderEpoch + draws.pick([-1, 0, 0, 1]);
    if (roll === 3 && this.apiVersion >= 12) one.lastFetchedEpoch = draws.below(leaderEpoch + 2);
  }

  next() {
    const { draws } = this.broker;
    const { authorizer } = this.broker.acls;
    const rarely = () => draws.chance(1, 20);
    if (rarely()) this.apiVersion = Math.max(0, Math.min(18, this.apiVersion + draws.pick([-1, 1])));
    if (rarely()) this.#fields.isolationLevel = this.apiVersion >= 4 ? draws.below(2) : 0;
    if (rarely()) this.#fields.rackId = this.apiVersion >= 11 ? draws.pick(["", "r1", "r2"]) : "";
    this.#principal = draws.chance(1, 40) ? "other" : "ANONYMOUS";
    if (rarely()) draws.shuffle(this.#listed);
    this.#listed.push(this.#listed.shift());
    const topics = [];
    for (const one of this.#listed) {
      this.#move(one);
      if (draws.chance(1, 30)) continue;
      const key =
        this.apiVersion >= 13 ? { topic: "", topicId: one.topicId } : { topic: one.topic, topicId: ZERO_UUID };
      const last = topics.at(-1);
      if (last?.topic !== key.topic || last.topicId !== key.topicId) topics.push({ ...key, partitions: [] });
      topics.at(-1).partitions.push({ ...one, partition: one.index, logStartOffset: -1 });
    }
    const request = {
      ...this.#fields,
      replicaId: -1,
      replicaState: { replicaId: -1 },
      maxWaitMs: draws.pick([0, WAIT_MS, WAIT_MS]),
      minBytes: draws.pick([0, 1, 1, 1, 1, 500]),
      maxBytes: draws.pick([1, 400, 1e6, 1e6, 1e6]),
      sessionId: 0,
      sessionEpoch: -1,
      topics,
      forgottenTopicsData: [],
    };
    const quotaBytes = draws.pick([0, 300, ...Array.from({ length: 10 }, () => undefined)]);
    const meter = quotaBytes === undefined ? undefined : { admitFetch: () => quotaBytes };
    const principal = { type: "User", name: this.#principal };
    return { request, context: { apiVersion: this.apiVersion, authorizer, principal, meter } };
  }
}

/** Disk reads take some simulated time, so the wait is rounded. */
async function outcomeOf(bench, request, context) {
  const sentMs = bench.nowMs;
  const { errorCode = 0, sessionId = 0, responses } = await bench.handle(request, context);
  const topics = responses.map(({ partitions, ...key }) => ({
    ...key,
    partitions: partitions.map((one) => ({ ...one, records: Buffer.concat(one.records).toString("base64") })),
  }));
  return { errorCode, sessionId, topics, waited: Math.round((4 * (bench.nowMs - sentMs)) / WAIT_MS) / 4 };
}

function kindsOf({ topics, waited }) {
  const kinds = topics.flatMap(({ partitions }) =>
    partitions.map((one) => {
      if (one.errorCode !== ErrorCode.NONE) return errorName(one.errorCode);
      if (one.divergingEpoch !== undefined) return "diverging";
      if (one.preferredReadReplica !== undefined) return "redirected";
      if (one.abortedTransactions?.length > 0) return "aborted";
      return one.records === "" ? "empty" : "records";
    }),
  );
  return [...kinds, `waited ${waited}`];
}

test(`the same fetches get the same responses with and without the connection's memory, over ${SEEDS} seeds`, async () => {
  const seen = new Set();
  for (let seed = 0; seed < SEEDS; seed++) {
    const broker = new Changing(new Prng(seed));
    const { bench, draws } = broker;
    const consumer = new Consumer(broker, seed % 19);
    const connection = new TestConnection();
    for (let count = 0; count < FETCHES; count++) {
      for (let changes = draws.pick([0, 0, 0, 1, 1, 3, 3, 40]); changes > 0; changes--) broker.change();
      await bench.run(100);
      const { request, context } = consumer.next();
      const both = [outcomeOf(bench, request, { ...context, connection }), outcomeOf(bench, request, context)];
      expect(bench.sessions.remembered.bytes()).toBeGreaterThan(0);
      for (let step = 0; step < 3; step++) {
        await bench.run(WAIT_MS / 4);
        if (draws.chance(1, 2)) broker.change();
      }
      const [remembered, once] = await bench.settle(Promise.all(both));
      expect(remembered, `seed ${seed}, fetch ${count}`).toEqual(once);
      for (const kind of kindsOf(once)) seen.add(kind);
    }
  }
  expect([...seen]).toEqual(expect.arrayContaining(KINDS));
});
