// @tier gate
import { describe, expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { OFFSETS, STATE, TransactionCluster } from "../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { errorName } from "../protocol/error-codes.ts";
import { ANSWER_KINDS } from "../protocol/extensions.ts";

/** Tests "After a loss" of docs/internals/transactions.md. Unclean elections cause the losses, unless a test says otherwise. */

const REPLICAS = { t: [2, 3], [OFFSETS]: [2, 3], [STATE]: [4, 5], u: [1] };

/** Broker 1 is the controller, and never fails. */
async function setUp() {
  const brokers = await SimulatedBrokers.start(5, [
    "unclean.leader.election.enable=true",
    "min.insync.replicas=1",
    "offsets.topic.num.partitions=1",
  ]);
  const cluster = new TransactionCluster(brokers);
  for (const [topic, replicas] of Object.entries(REPLICAS)) await cluster.createTopic(topic, replicas);
  await cluster.ready();
  const run = (forMs) => brokers.world.run({ forMs });
  const other = (topic) => REPLICAS[topic].find((id) => id !== cluster.leaderId(topic));
  const leads = (id, topic) => cluster.replica(id, topic)?.isLeader === true;
  const isStable = (topic) => cluster.leader(topic).log.lastStableOffset === cluster.leader(topic).log.endOffset;
  const sequences = new Map();
  const steps = {
    cluster,
    brokers,
    run,
    isStable,
    producer: await cluster.init(),
    async write(topic, value, producer = steps.producer) {
      const key = `${topic}/${producer.producerId}/${producer.producerEpoch}`;
      const sequence = sequences.get(key) ?? 0;
      await cluster.write(producer, topic, sequence, value);
      sequences.set(key, sequence + 1);
    },
    async end(committed, producer = steps.producer) {
      expect(await cluster.end(producer, committed)).toBe("NONE");
      await cluster.until(() => cluster.state(producer.transactionalId).startsWith("Complete"));
    },
    async transact(committed, value, topics = ["t", "u"]) {
      for (const topic of topics) await steps.write(topic, value);
      await steps.end(committed);
    },
    /** What the topic takes from now on will be lost. */
    async stopFollower(topic) {
      await run(100);
      await brokers.stop(other(topic));
      await cluster.until(() => cluster.leader(topic).inSyncCount === 1);
    },
    /** `meanwhile` runs while the topic has no leader. */
    async lose(topic, meanwhile = async () => {}) {
      const successor = other(topic);
      brokers.kill(cluster.leaderId(topic));
      await meanwhile();
      await brokers.start(successor);
      await cluster.until(() => leads(successor, topic));
      if (topic === STATE) await cluster.until(() => !/COORDINATOR/.test(cluster.state()));
    },
    async rejoin(topic) {
      await brokers.start(other(topic));
      await cluster.until(() => cluster.leader(topic).inSyncCount === 2);
    },
    /** Waits until no transaction is open in the topic. */
    async read(topic) {
      await cluster.until(() => isStable(topic));
      return cluster.read(topic);
    },
    async bump(current) {
      const request = { ...current, transactionTimeoutMs: 600_000 };
      const { errorCode, producerId, producerEpoch } = await cluster.send(STATE, apis.initProducerId, 4, request);
      return errorCode === 0 ? { ...current, producerId, producerEpoch } : errorName(errorCode);
    },
  };
  return steps;
}

describe("a partition loses", () => {
  test("an abort's marker, and the producer's next commit does not decide it", async () => {
    const { write, end, stopFollower, lose, read, transact } = await setUp();
    await transact(true, "first");
    await write("t", "aborted");
    await stopFollower("t");
    await end(false);
    await lose("t");
    expect(await read("t")).toEqual(["first"]);
    await transact(true, "next");
    expect(await read("t")).toEqual(["first", "next"]);
  });

  test("an abort's marker and a whole later commit", async () => {
    const { write, end, stopFollower, lose, read, transact } = await setUp();
    await write("t", "aborted");
    await stopFollower("t");
    await end(false);
    await transact(true, "lost");
    await lose("t");
    expect(await read("t")).toEqual([]);
  });

  test("an abort's marker and the records of a commit whose marker is on its way", async () => {
    const { cluster, producer, write, end, stopFollower, lose, read } = await setUp();
    await write("t", "aborted");
    await stopFollower("t");
    await end(false);
    await write("t", "lost");
    await lose("t", async () => expect(await cluster.end(producer, true)).toBe("NONE"));
    expect(await read("t")).toEqual([]);
    await cluster.until(() => cluster.state() === "CompleteCommit");
  });

  test("the marker of an abort that follows the last commit", async () => {
    const { write, end, stopFollower, lose, read, transact } = await setUp();
    await transact(true, "committed");
    await write("t", "aborted");
    await stopFollower("t");
    await end(false);
    await lose("t");
    expect(await read("t")).toEqual(["committed"]);
  });

  test("a whole commit, and later the marker of an abort", async () => {
    const { cluster, producer, stopFollower, lose, rejoin, read, transact, end } = await setUp();
    await stopFollower("t");
    await transact(true, "lost");
    await lose("t");
    await rejoin("t");
    await cluster.write(producer, "t", 1, "aborted");
    await stopFollower("t");
    await end(false);
    await lose("t");
    expect(await read("t")).toEqual([]);
  });

  // After an abort in the same epoch, only the begins prove a commit.
  describe.each([false, true])("only a commit's marker (an earlier abort: %s)", (hasAborted) => {
    async function beforeCommit() {
      const steps = await setUp();
      if (hasAborted) await steps.transact(false, "aborted");
      for (const topic of ["t", "u"]) await steps.write(topic, "committed");
      await steps.stopFollower("t");
      return steps;
    }

    test("which was written", async () => {
      const { end, lose, read, transact } = await beforeCommit();
      await end(true);
      await lose("t");
      expect(await read("t")).toEqual(["committed"]);
      await transact(true, "next");
    });

    test("which is on its way, from a coordinator that has changed since the first write", async () => {
      const { cluster, brokers, producer, run, lose, read } = await beforeCommit();
      await run(1500);
      await brokers.stop(cluster.leaderId(STATE));
      await cluster.ready();
      await lose("t", async () => expect(await cluster.end(producer, true)).toBe("NONE"));
      expect(await read("t")).toEqual(["committed"]);
      await cluster.until(() => cluster.state() === "CompleteCommit");
    });

    test.each([
      ["t", "PRODUCER_FENCED"],
      ["u", "NONE"],
    ])("while a later transaction is ongoing in %s", async (topic, outcome) => {
      const { cluster, producer, write, end, lose, read } = await beforeCommit();
      await end(true);
      await write(topic, "later");
      await lose("t");
      expect(await read("t")).toEqual(["committed"]);
      expect(await cluster.end(producer, true)).toBe(outcome);
    });

    test("of a producer that has been restarted since", async () => {
      const { cluster, end, lose, read } = await beforeCommit();
      await end(true);
      await cluster.init();
      await lose("t");
      expect(await read("t")).toEqual(["committed"]);
    });
  });

  test.each([
    ["elsewhere", ["u"], false],
    ["there, before one that is ongoing", ["t", "u"], true],
  ])("the marker of a commit that others have followed %s", async (_, topics, isOngoing) => {
    const { write, end, stopFollower, lose, read, transact } = await setUp();
    await write("t", "committed");
    await stopFollower("t");
    await end(true);
    await transact(true, "later", topics);
    if (isOngoing) await write("t", "ongoing");
    await lose("t");
    expect(await read("t")).toEqual(["committed"]);
  });

  test("records of an ongoing transaction, which is aborted everywhere", async () => {
    const { cluster, producer, write, stopFollower, lose, read } = await setUp();
    for (const topic of ["t", "u"]) await write(topic, "ongoing");
    await stopFollower("t");
    await write("t", "lost");
    await lose("t");
    expect(await read("t")).toEqual([]);
    expect(await cluster.end(producer, true)).toBe("PRODUCER_FENCED");
    expect(await read("u")).toEqual([]);
  });

  test("a marker while the coordinator is away, and refuses only that producer meanwhile", async () => {
    const { cluster, brokers, producer, run, write, end, stopFollower, lose, read, isStable } = await setUp();
    await write("t", "committed");
    await stopFollower("t");
    await end(true);
    for (const id of REPLICAS[STATE]) await brokers.stop(id);
    await lose("t");
    await run(20_000);
    expect(isStable("t")).toBe(false);
    expect(await cluster.produce(producer, "t", 1, "held")).toBe("NOT_ENOUGH_REPLICAS");
    await brokers.start(REPLICAS[STATE][1]);
    expect(await read("t")).toEqual(["committed"]);
  });

  test("nothing of a transaction that began later, which survives the next election", async () => {
    const { cluster, brokers, write, end, stopFollower, lose, rejoin, read } = await setUp();
    await stopFollower("t");
    await lose("t");
    await rejoin("t");
    await write("t", "later");
    await brokers.stop(cluster.leaderId("t"));
    await brokers.world.run({ forMs: 60_000 });
    await end(true);
    expect(await read("t")).toEqual(["later"]);
  });

  test.each([
    [true, "7"],
    [false, "5"],
  ])("the marker of a transaction's offsets (committed: %s)", async (committed, offset) => {
    const { cluster, producer, end, stopFollower, lose, isStable } = await setUp();
    const commitOffset = async (value) =>
      expect([await cluster.addOffsets(producer), await cluster.commitOffset(producer, value)]).toEqual([
        "NONE",
        "NONE",
      ]);
    await commitOffset(5);
    await end(true);
    await commitOffset(7);
    await stopFollower(OFFSETS);
    await end(committed);
    await lose(OFFSETS);
    await cluster.ready();
    await cluster.until(() => isStable(OFFSETS));
    expect(await cluster.fetchOffset(true)).toBe(offset);
  });

  test("the marker of offsets, and takes no more of them until it has asked", async () => {
    const { cluster, brokers, producer, run, end, stopFollower, lose, isStable } = await setUp();
    await cluster.addOffsets(producer);
    await cluster.commitOffset(producer, 5);
    await stopFollower(OFFSETS);
    await end(true);
    for (const id of REPLICAS[STATE]) await brokers.stop(id);
    await lose(OFFSETS);
    await run(1000);
    expect(await cluster.commitOffset(producer, 9)).toBe("COORDINATOR_NOT_AVAILABLE");
    expect(await cluster.fetchOffset(true)).toBe("UNSTABLE_OFFSET_COMMIT");
    await brokers.start(REPLICAS[STATE][1]);
    await cluster.until(() => isStable(OFFSETS));
    expect(await cluster.fetchOffset(true)).toBe("5");
  });
});

describe("both replicas of", () => {
  const segmentOf = (topic) => `/kafka/${topic}-0/00000000000000000000.log`;
  const sizeOf = ({ brokers }, topic) => brokers.node(REPLICAS[topic][0]).disk.peek(segmentOf(topic)).length;

  /** Ends the brokers of the topic, and starts them again once `harm` has changed each disk. */
  async function crash({ brokers, cluster }, topic, how, harm) {
    for (const id of REPLICAS[topic]) brokers.node(id)[how]();
    for (const id of REPLICAS[topic]) {
      brokers.kill(id);
      await harm(brokers.node(id).start().disk, brokers.node(id).disk);
    }
    for (const id of REPLICAS[topic]) await brokers.start(id);
    await cluster.until(() => REPLICAS[topic].some((id) => cluster.replica(id, topic)?.isLeader));
    await cluster.ready();
  }

  describe.each([
    ["power-cut", "powerLoss", 0],
    ["repair", "kill", 6000],
  ])("a partition lose the marker (%s)", (_, how, afterMs) => {
    test.each([
      [false, ["next"]],
      [true, ["first", "next"]],
    ])("of a transaction (committed: %s)", async (committed, expected) => {
      const steps = await setUp();
      const { cluster, brokers, run, write, end, read, transact } = steps;
      await write("t", "first");
      await run(3000);
      const size = sizeOf(steps, "t");
      await end(committed);
      await run(afterMs);
      await crash(steps, "t", how, (disk) => brokers.world.settle(cut(disk, segmentOf("t"), size)));
      expect(cluster.leader("t").losses.last.from).toBe(1);
      await read("t");
      await transact(true, "next");
      expect(await read("t")).toEqual(expected);
    });
  });

  test("a coordinator lose an id's last records in a hole", async () => {
    const steps = await setUp();
    const { cluster, producer, run, write, transact, read } = steps;
    await transact(true, "first");
    const size = sizeOf(steps, STATE);
    expect(await cluster.add(producer, ["t"])).toBe("NONE");
    await cluster.init("y");
    await write("t", "forgotten");
    await crash(steps, STATE, "kill", (_, disk) => disk.corrupt(segmentOf(STATE), size + 70));
    await run(15_000);
    expect(await cluster.add(producer, ["t"])).toBe("UNKNOWN_PRODUCER_ID");
    expect(await read("t")).toEqual(["first"]);
  });
});

async function cut(disk, path, size) {
  const file = await disk.open(path, "write");
  await file.truncate(size);
  await file.close();
}

test("a coordinator answers only once its followers confirm that it still is one", async () => {
  const { cluster, brokers, producer, transact } = await setUp();
  await transact(true, "committed");
  const ask = async () => {
    const questions = [{ topic: "t", partition: 0, ...producer, isHeld: true }];
    const request = { stateFilters: [], producerIdFilters: [], questions };
    const { answers } = await cluster.send(STATE, apis.listTransactions, 0, request);
    return ANSWER_KINDS[answers[0].kind];
  };
  expect(await ask()).toBe("committed");
  for (const node of [brokers.node(1), brokers.node(5), brokers.zookeeperNode]) node.pause();
  expect(await ask()).toBe("busy");
});

describe("a coordinator falls back", () => {
  test("to Ongoing, while a later transaction is open", async () => {
    const { cluster, producer, write, end, stopFollower, lose, read } = await setUp();
    await write("t", "aborted");
    await stopFollower(STATE);
    await end(false);
    for (const topic of ["t", "u"]) await write(topic, "open");
    await lose(STATE);
    expect(await cluster.end(producer, true)).toBe("PRODUCER_FENCED");
    expect([await read("t"), await read("u")]).toEqual([[], []]);
  });

  test("to PrepareCommit, and its markers do not commit a later transaction", async () => {
    const { cluster, brokers, producer, write, stopFollower, lose, read } = await setUp();
    for (const topic of ["t", "u"]) await write(topic, "committed");
    for (const id of REPLICAS.t) await brokers.stop(id);
    expect(await cluster.end(producer, true)).toBe("NONE");
    await stopFollower(STATE);
    await brokers.start(REPLICAS.t[1]);
    await cluster.until(() => cluster.state() === "CompleteCommit");
    for (const topic of ["t", "u"]) await write(topic, "open");
    await lose(STATE);
    expect(await cluster.end(producer, true)).toBe("PRODUCER_FENCED");
    expect([await read("t"), await read("u")]).toEqual([["committed"], ["committed"]]);
  });

  test("to PrepareCommit, and completes it before the producer gets a new id", async () => {
    const { cluster, brokers, producer, write, stopFollower, lose, read, bump } = await setUp();
    for (const topic of ["t", "u"]) await write(topic, "committed");
    for (const id of REPLICAS.t) await brokers.stop(id);
    expect(await cluster.end(producer, true)).toBe("NONE");
    await stopFollower(STATE);
    await lose(STATE);
    expect(await bump(producer)).toBe("CONCURRENT_TRANSACTIONS");
    await brokers.start(REPLICAS.t[1]);
    await cluster.until(() => cluster.state() === "CompleteCommit");
    expect([await cluster.read("t"), await cluster.read("u")]).toEqual([["committed"], ["committed"]]);
    expect((await bump(producer)).producerId).not.toBe(producer.producerId);
    expect(await read("t")).toEqual(["committed"]);
  });

  test("to CompleteCommit, and the next commit does not decide a transaction that it has forgotten", async () => {
    const { cluster, producer, write, end, transact, stopFollower, lose, read, bump } = await setUp();
    await transact(true, "first");
    await stopFollower(STATE);
    await write("t", "forgotten");
    await lose(STATE);
    expect(await cluster.end(producer, true)).toBe("PRODUCER_FENCED");
    expect(await cluster.end(producer, false)).toBe("INVALID_PRODUCER_ID_MAPPING");
    expect(await cluster.add(producer, ["t"])).toBe("UNKNOWN_PRODUCER_ID");
    const renewed = await bump(producer);
    await write("t", "next", renewed);
    await end(true, renewed);
    expect(await read("t")).toEqual(["first", "next"]);
  });

  test("to CompleteCommit, while a partition loses the marker of a later abort", async () => {
    const { write, end, transact, stopFollower, lose, read } = await setUp();
    await transact(true, "first");
    await stopFollower(STATE);
    await write("t", "aborted");
    await stopFollower("t");
    await end(false);
    await lose("t", () => lose(STATE));
    expect(await read("t")).toEqual(["first"]);
  });

  test("to CompleteCommit, while a partition loses that commit's marker", async () => {
    const { producer, write, end, stopFollower, lose, read, bump } = await setUp();
    await write("t", "committed");
    await stopFollower("t");
    await end(true);
    await stopFollower(STATE);
    await lose("t", async () => {
      await lose(STATE);
      await bump(producer);
    });
    expect(await read("t")).toEqual(["committed"]);
  });

  test("to before the id's first record", async () => {
    const { cluster, write, stopFollower, lose, read } = await setUp();
    await stopFollower(STATE);
    await write("t", "forgotten", await cluster.init("y"));
    await lose(STATE);
    expect(await read("t")).toEqual([]);
  });

  test("to an earlier epoch, and tells the latest producer from a zombie, also after a restart", async () => {
    const { cluster, brokers, producer: zombie, write, stopFollower, lose, read, bump } = await setUp();
    await write("t", "ongoing", await cluster.init());
    await stopFollower(STATE);
    const latest = await cluster.init();
    await write("t", "open", latest);
    await lose(STATE);
    expect(await read("t")).toEqual([]);
    const coordinator = cluster.leaderId(STATE);
    await brokers.stop(coordinator);
    await brokers.start(coordinator);
    await cluster.ready();
    expect(await cluster.add(zombie, ["t"])).toBe("PRODUCER_FENCED");
    expect(await bump(zombie)).toBe("PRODUCER_FENCED");
    const renewed = await bump(latest);
    expect(renewed.producerId).not.toBe(latest.producerId);
    expect(await bump(latest)).toEqual(renewed);
    await brokers.stop(coordinator);
    await brokers.start(coordinator);
    await cluster.ready();
    await write("t", "next", renewed);
  });
});
