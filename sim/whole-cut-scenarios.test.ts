// @tier release
import { expect, test } from "vitest";
import { adminOf } from "../src/admin/admin.ts";
import { takeCut, type Cut } from "../src/disaster-recovery/backup/save/cut.ts";
import { Store } from "../src/disaster-recovery/backup/save/store.ts";
import { takeWholeCut } from "../src/disaster-recovery/backup/save/whole-cut.ts";
import { Transfer } from "../src/disaster-recovery/backup/transfer.ts";
import { sendPause } from "../src/kafka/client/admin/transaction-pause.ts";
import { TransactionalProducer } from "../src/kafka/client/producer/transactional-producer.ts";
import { apis } from "../src/kafka/protocol/apis.ts";
import { PAUSE_MS_MAX } from "../src/kafka/protocol/extensions.ts";
import { ignoreOperational } from "../src/lib/error.ts";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { committedRecords, PRODUCER } from "../test/support/simulated/backup-clusters.ts";
import { SimulatedBrokers } from "../test/support/simulated/simulated-brokers.ts";
import { STATE, TransactionCluster } from "../test/support/simulated/transaction-cluster.ts";

const TOPICS = ["debits", "credits"];

async function threeCoordinators(): Promise<TransactionCluster> {
  const brokers = await SimulatedBrokers.start(
    3,
    ["offsets.topic", "transaction.state.log"].flatMap((topic) => [
      `${topic}.num.partitions=3`,
      `${topic}.replication.factor=3`,
    ]),
  );
  await brokers.world.run({ forMs: 200 });
  for (const keyType of [0, 1])
    await brokers.send(1, apis.findCoordinator, 2, { key: "x", keyType, coordinatorKeys: [] });
  const cluster = new TransactionCluster(brokers);
  await cluster.until(() => brokers.ids.every((id) => brokers.broker(id).transactions.ownedPartitions.length === 1));
  return cluster;
}

/** Three brokers, and a backup's client whose requests a scenario can delay or change. */
async function scene(start = () => TransactionCluster.start(3)) {
  const cluster = await start();
  const { brokers } = cluster;
  const { world } = brokers;
  await cluster.createTopic("debits", [1, 2, 3]);
  await cluster.createTopic("credits", [2, 3, 1]);
  const client = brokers.client();
  const send = client.send.bind(client);
  const tap = { pauses: 0, isPaused: false, skipsTagsAt: -1, inPause: async (): Promise<unknown> => undefined };
  client.send = async (to, api, request, options) => {
    if (api.key === apis.listTransactions.key) {
      tap.isPaused = "beginPause" in request(0);
      if (tap.isPaused && to === client.brokerIds[0]) tap.pauses++;
      if (to === tap.skipsTagsAt) return send(to, api, (v) => ({ ...request(v), beginPause: 0, endPause: 0 }), options);
    } else if (tap.isPaused && api.key === apis.listOffsets.key) {
      tap.isPaused = false;
      await tap.inPause();
    }
    return send(to, api, request, options);
  };
  const transfer = new Transfer(adminOf(client, 20_000), { directory: "/b", timeoutMs: 20_000 });
  const { manifest } = await world.settle(Store.open(client.host, "/b", "cluster", {}));
  const other = brokers.client();

  /** Each job writes its count to both topics, and commits it as its offset. Returns the function that stops them. */
  const startJobs = (lengthsMs: number[]) => {
    const run = { isOver: false, errors: [] as unknown[] };
    const jobs = lengthsMs.map(async (lengthMs, index) => {
      const [groupId, own] = [`job-${index}`, brokers.client()];
      const producer = new TransactionalProducer(own, { ...PRODUCER, transactionalId: groupId, retries: 1000 });
      await producer.init();
      for (let count = 1; !run.isOver; count++) {
        await producer.begin();
        for (const topic of TOPICS) {
          await producer.send({ topic, partition: 0, key: Buffer.from(groupId), value: Buffer.from(String(count)) });
          await own.pause(lengthMs / 2);
        }
        await producer.sendOffsets([{ topic: "debits", partition: 0, offset: count }], {
          groupId,
          memberId: "",
          generation: -1,
        });
        await (count % 5 === 0 ? producer.abort() : producer.commit());
      }
    });
    const ended = Promise.all(jobs.map((job) => job.catch((error: unknown) => run.errors.push(error))));
    return async () => {
      run.isOver = true;
      await world.settle(ended);
      return run.errors;
    };
  };

  /** The cuts in which a job's last debit, last credit and offset differ. */
  const torn = async (cuts: Cut[]) => {
    const logs = await world.settle(Promise.all(TOPICS.map((topic) => committedRecords(other, topic))));
    const jobs = [...new Set(logs.flat().map(({ key }) => String(key)))];
    expect(jobs.length).toBeGreaterThan(0);
    const isTorn = (cut: Cut, job: string): boolean => {
      const committed = cut.groups.byTopic.get("debits")?.find(({ group }) => group === job)?.offset ?? 0;
      return TOPICS.some((topic, index) => {
        const last = logs[index]!.findLast(({ key, offset }) => String(key) === job && offset < endOf(cut, topic));
        return Number(last?.value ?? 0) !== committed;
      });
    };
    return cuts.filter((cut) => jobs.some((job) => isTorn(cut, job))).length;
  };
  return {
    cluster,
    brokers,
    world,
    tap,
    other,
    startJobs,
    torn,
    ordinaryCut: () => world.settle(takeCut(transfer, manifest)),
    wholeCut: () => world.settle(takeWholeCut(transfer, manifest, { mayPause: true, needsPause: true }), 300_000),
    pause: async (action: Parameters<typeof sendPause>[2], broker = cluster.leaderId(STATE)) =>
      (await world.settle(sendPause(other, broker, action))).outcome,
  };
}

function endOf({ topics }: Cut, topic: string): number {
  return topics.find(({ name }) => name === topic)!.bounds[0]!.end;
}

test("under load, ordinary cuts are torn and paused ones are whole, and no producer fails", async () => {
  const { world, tap, startJobs, torn, ordinaryCut, wholeCut } = await scene(threeCoordinators);
  const stop = startJobs([70, 110, 190, 300]);
  const [ordinary, whole]: [Cut[], Cut[]] = [[], []];
  for (let round = 0; round < shortOrFull(3, 30); round++) {
    await world.run({ forMs: 1500 });
    ordinary.push(await ordinaryCut());
    const { cut, doubt } = await wholeCut();
    expect(doubt).toBeUndefined();
    whole.push(cut);
  }
  expect(await stop()).toEqual([]);
  expect(await torn(ordinary)).toBeGreaterThan(0);
  expect([await torn(whole), tap.pauses]).toEqual([0, whole.length]);
});

test.each(shortOrFull([1], [1, 2, 3]))("broker %i dies in a pause, and a later cut is whole", async (id) => {
  const { brokers, world, tap, startJobs, torn, wholeCut } = await scene(threeCoordinators);
  const stop = startJobs([300, 470]);
  await world.run({ forMs: 1000 });
  tap.inPause = async () => tap.pauses === 1 && brokers.kill(id);
  const { cut, doubt } = await wholeCut();
  await stop();
  expect([doubt, tap.pauses, await torn([cut])]).toEqual([undefined, 2, 0]);
});

test("a pause that expires is not trusted, and the backup gives up after three", async () => {
  const { tap, other, wholeCut } = await scene();
  tap.inPause = () => other.pause(PAUSE_MS_MAX);
  expect([(await wholeCut()).doubt, tap.pauses]).toEqual([expect.stringContaining("had to resume"), 3]);
});

test("a topic that is created in a pause is in the cut", async () => {
  const { tap, other, wholeCut } = await scene();
  tap.inPause = () => other.metadata(["new"], { create: true }).then(() => other.pause(200));
  const { cut, doubt } = await wholeCut();
  expect([doubt, cut.topics.length]).toEqual([undefined, 3]);
});

test("a broker that cannot pause spares the others' producers", async () => {
  const { tap, wholeCut } = await scene();
  tap.skipsTagsAt = 2;
  const { doubt, cannotPause } = await wholeCut();
  expect([doubt, cannotPause, tap.pauses]).toEqual([expect.stringContaining("broker 2 cannot pause"), true, 0]);
});

test("a long transaction is left out if nothing follows it", async () => {
  const { cluster, wholeCut } = await scene();
  await cluster.write(await cluster.init(), "debits", 0, "open");
  const { cut, doubt } = await wholeCut();
  expect([doubt, endOf(cut, "debits")]).toEqual([undefined, 0]);
});

test("commits behind a long transaction leave a doubt", async () => {
  const { world, startJobs, wholeCut } = await scene();
  const stop = startJobs([500, 5000, 7000]);
  await world.run({ forMs: 1000 });
  expect((await wholeCut()).doubt).toContain("committed records follow a long transaction");
  expect(await stop()).toEqual([]);
});

test("an abandoned pause delays a commit but no write, ends by itself, and cannot be renewed", async () => {
  const { cluster, world, pause } = await scene();
  const producer = await cluster.init();
  await cluster.write(producer, "debits", 0, "a");
  const sinceMs = world.nowMs;
  expect([await pause({ beginPause: 1 }), await pause({ beginPause: 1 })]).toEqual(["quiet", "busy"]);
  await cluster.write(producer, "credits", 0, "b");
  expect(world.nowMs - sinceMs).toBeLessThan(PAUSE_MS_MAX);
  expect(await cluster.end(producer, true)).toBe("NONE");
  expect(world.nowMs - sinceMs).toBeCloseTo(PAUSE_MS_MAX, -2);
  expect([await pause({ endPause: 1 }), await pause({ beginPause: 2 })]).toEqual(["expired", "busy"]);
  await world.run({ forMs: 4000 });
  expect([await pause({ beginPause: 2 }), await pause({ endPause: 2 })]).toEqual(["quiet", "quiet"]);
});

test("a commit whose marker or record is stuck keeps a pause from becoming quiet", async () => {
  for (const stuck of ["marker", "record"]) {
    const { cluster, brokers, world, other, pause } = await scene();
    const coordinator = cluster.leaderId(STATE);
    const [leader, follower] = brokers.ids.filter((id) => id !== coordinator) as [number, number];
    await cluster.createTopic("t", [leader, follower]);
    const producer = await cluster.init();
    await cluster.write(producer, "t", 0, "a");
    world.net.partition([brokers.node(follower)], [brokers.node(stuck === "marker" ? leader : coordinator)]);
    const commit = { ...producer, committed: true };
    void other.send(coordinator, apis.endTxn, () => commit, { channel: "commit" }).catch(ignoreOperational);
    await world.run({ forMs: 50 });
    expect(await pause({ beginPause: 1 }), `a stuck ${stuck}`).toBe("expired");
  }
});

test("a coordinator that takes over in a pause says so at its end", async () => {
  const { cluster, brokers, world, pause } = await scene(threeCoordinators);
  for (const id of brokers.ids) expect(await pause({ beginPause: 1 }, id)).toBe("quiet");
  const stopping = brokers.broker(3).stop();
  const successor = () => [1, 2].find((id) => brokers.broker(id).transactions.ownedPartitions.length === 2);
  await cluster.until(() => successor() !== undefined);
  expect(await pause({ endPause: 1 }, successor())).toBe("moved");
  await world.settle(stopping);
});

test("with all sites 60 ms apart, the first pause gives a whole cut", async () => {
  const { world, tap, startJobs, torn, wholeCut } = await scene(threeCoordinators);
  world.net.options.latencyMs = [30, 31];
  const stop = startJobs([0, 20, 50, 100]);
  const cuts: Cut[] = [];
  for (let round = 0; round < shortOrFull(2, 30); round++) {
    await world.run({ forMs: 4100 + 37 * round });
    const { cut, doubt } = await wholeCut();
    expect(doubt).toBeUndefined();
    cuts.push(cut);
  }
  expect([await stop(), await torn(cuts), tap.pauses]).toEqual([[], 0, cuts.length]);
});

test("a group that first commits while a pause drains has its offset in the cut", async () => {
  const { world, startJobs, torn, wholeCut } = await scene(threeCoordinators);
  const stop = startJobs([1000]);
  await world.run({ forMs: 100 });
  const { cut, doubt } = await wholeCut();
  await stop();
  expect([doubt, cut.groups.byTopic.get("debits")?.[0]?.offset, await torn([cut])]).toEqual([undefined, 1, 0]);
});
