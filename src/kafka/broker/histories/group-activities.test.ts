// @tier release
import { describe, expect, test } from "vitest";
import { AclCluster } from "../../../../test/support/clusters/acl-cluster.ts";
import { parseExposition } from "../../../../test/support/monitoring/exposition.ts";
import { appendValues, commitOffsets, valuesOf } from "../../../../test/support/simulated/group-lag.ts";
import { ScriptedMember } from "../../../../test/support/simulated/scripted-member.ts";
import { OFFSETS, TransactionCluster } from "../../../../test/support/simulated/transaction-cluster.ts";
import { adminOf } from "../../../admin/admin.ts";
import { groupFindings, undecidedGroups } from "../../../admin/applications/group-findings.ts";
import { surveyGroups } from "../../../admin/applications/group-survey.ts";
import { unreadPartitions } from "../../../admin/applications/unread.ts";
import { memoryOf } from "../../../host/memory.ts";
import { prepareMetrics, renderMetrics } from "../../../lib/metrics.ts";
import { apis } from "../../protocol/apis.ts";
import { buildBatch } from "../../records/build.ts";

const SECOND = 1000;
const MINUTE = 60_000;

/** Group g reads topic t. With several brokers, another one than the coordinator leads it. */
async function scene(protocol, { brokers: count = 1, configs = {}, settings = [], memory } = {}) {
  const cluster = await TransactionCluster.start(count, settings, memory);
  const { brokers } = cluster;
  const { world } = brokers;
  const leader = brokers.ids.find((id) => id !== cluster.leaderId(OFFSETS)) ?? 1;
  await cluster.createTopic("t", [leader], configs);
  const client = brokers.client();
  const admin = adminOf(client, 5000);
  const settle = (work) => world.settle(work);
  const wait = (forMs) => world.run({ forMs });
  const facts = async () => (await settle(surveyGroups(admin, ["g"])))[0];
  const scrape = async () => {
    const { families } = brokers.broker(cluster.leaderId(OFFSETS));
    await settle(prepareMetrics(families));
    return parseExposition([...renderMetrics(families)].join(""));
  };
  /** Also checks that the metrics agree. */
  const findings = async () => {
    const found = groupFindings(await facts());
    const families = await scrape();
    const seriesOf = (name, code) =>
      valuesOf(families, `odradek_group_${name}`)
        .filter((value) => value > 0)
        .map(() => code);
    expect([
      ...seriesOf("unstable_rebalances", "group-rebalancing"),
      ...seriesOf("stuck_seconds", "partition-stuck"),
    ]).toEqual(found.filter(({ isPast }) => !isPast).map(({ code }) => code));
    return found;
  };
  const end = () => cluster.leader("t").log.highWatermark;
  const append = (timestamp = -1) => settle(appendValues(client, "t", ["x"], { timestamp }));
  const join = async (clientId = "app", options = {}) => {
    const own = brokers.client({ clientId, requestTimeoutMs: 2 * MINUTE });
    const member = new ScriptedMember(own, { protocol, groupId: "g", ...options });
    await settle(member.join());
    return member;
  };
  /** Runs `step` every five seconds, and expects no finding in between. */
  const healthy = async (forMs, step = async (_elapsedMs) => {}) => {
    for (let elapsedMs = 5 * SECOND; elapsedMs <= forMs; elapsedMs += 5 * SECOND) {
      await wait(5 * SECOND);
      expect(await findings()).toEqual([]);
      await step(elapsedMs);
    }
  };
  const catchUp = async (member) => expect(await settle(member.commit(end()))).toBe(0);
  /** A member that has shown that it commits every five seconds. */
  const steadyMember = async () => {
    const member = await join();
    await healthy(15 * SECOND, () => append().then(() => catchUp(member)));
    return member;
  };
  return {
    cluster,
    brokers,
    client,
    admin,
    settle,
    wait,
    facts,
    scrape,
    findings,
    end,
    append,
    join,
    healthy,
    catchUp,
    steadyMember,
  };
}

describe.each(["classic", "consumer"])("with the %s protocol", (protocol) => {
  test("a crash loop beside a calm member is found, with the rebalances' times, durations and causes", async () => {
    const { settle, wait, facts, findings, join } = await scene(protocol);
    await join("calm");
    for (let count = 0; count < 5; count++) {
      await wait(3 * SECOND);
      expect(await findings()).toEqual([]);
      const crashing = await join("crashing");
      await wait(3 * SECOND);
      await settle(crashing.leave());
    }
    await wait(3 * SECOND);
    const [{ message }] = await findings();
    expect(message).toMatch(/rebalanced 11 times .* left at least 5 times, most recently client "crashing"/);
    const last = (await facts()).events.at(-1);
    expect(last).toMatchObject({ rebalance: 11, cause: "left", clientId: "crashing", leftEmpty: false });
    expect(Math.round(last.ageMs / SECOND)).toBe(3);
    expect(last.durationMs).toBeLessThan(2.5 * SECOND);
    await wait(11 * MINUTE);
    expect(await findings()).toEqual([]);
  });

  test("a lone member whose session keeps expiring is found", async () => {
    const { settle, wait, findings, join } = await scene(protocol);
    for (let count = 0; count < 3; count++) {
      await settle((await join()).halt());
      await wait(50 * SECOND);
    }
    expect(await findings()).toMatchObject([{ fix: expect.stringContaining("session.timeout.ms (now 45 seconds)") }]);
  });

  test.each([
    [10 * SECOND, [{ fix: expect.stringContaining("max.poll.interval.ms (now 10 seconds)") }]],
    [5 * MINUTE, []],
  ])(
    "leaving after 12 s and returning on the same connection, with a poll interval of %d ms",
    async (pollIntervalMs, expected) => {
      const { settle, wait, findings, join } = await scene(protocol);
      const member = await join("app", { pollIntervalMs });
      for (let count = 0; count < 3; count++) {
        await wait(12 * SECOND);
        await settle(member.leave());
        await settle(member.join());
      }
      expect(await findings()).toMatchObject(expected);
    },
  );

  test("a member that keeps changing its subscription is found", async () => {
    const { wait, findings, join } = await scene(protocol);
    const member = await join();
    for (let count = 0; count < 11; count++) {
      member.topics = ["t", `secret-${count}`];
      await wait(3 * SECOND);
    }
    const found = await findings();
    expect(found).toMatchObject([{ message: expect.stringContaining("changed its subscription at least 10 times") }]);
    expect(JSON.stringify(found)).not.toContain("secret");
  });

  test("a member that repeats its commit is stuck within a minute, until it moves on", async () => {
    const { settle, wait, findings, end, append, steadyMember, catchUp } = await scene(protocol, { brokers: 2 });
    const member = await steadyMember();
    const offset = end();
    // A timestamp in the future hides nothing.
    await append(4e12);
    for (let count = 0; count < 9; count++) await wait(5 * SECOND).then(() => settle(member.commit(offset)));
    expect(await findings()).toMatchObject([
      {
        code: "partition-stuck",
        topic: "t",
        partition: 0,
        offset,
        message: expect.stringMatching(/"app".*same offset/),
      },
    ]);
    await catchUp(member);
    expect(await findings()).toEqual([]);
  });

  /** A steady member that also reads topic u, in which it has committed offset 1. */
  async function withTwoTopics() {
    const all = await scene(protocol);
    const { cluster, client, settle, append, join, healthy, catchUp } = all;
    await cluster.createTopic("u", [1]);
    await settle(appendValues(client, "u", ["x"]));
    const member = await join();
    member.topics = ["t", "u"];
    await healthy(20 * SECOND, async () => {
      await append().then(() => catchUp(member));
      expect(await settle(member.commit(1, "u"))).toBe(0);
    });
    return { ...all, member };
  }

  test("a member that works through one partition after another is healthy until it advances nowhere", async () => {
    const { client, settle, wait, facts, findings, append, healthy, catchUp, member } = await withTwoTopics();
    await settle(appendValues(client, "u", ["y"]));
    await healthy(MINUTE, () => append().then(() => catchUp(member)));
    expect(undecidedGroups([await facts()])).toEqual([]);
    await wait(35 * SECOND);
    expect(await findings()).toMatchObject([{ code: "partition-stuck", topic: "u" }]);
  });

  test("a member that took a minute for one partition's batch may take as long for the next", async () => {
    const { client, settle, wait, append, healthy, catchUp, member } = await withTwoTopics();
    await append();
    await wait(MINUTE);
    await settle(appendValues(client, "u", ["y"]));
    await catchUp(member);
    await healthy(MINUTE);
  });

  test("a member that has committed the record that blocks it gets that record, although nothing waits there", async () => {
    const { client, settle, wait, findings, append, end, member } = await withTwoTopics();
    const offset = end();
    await settle(appendValues(client, "u", ["poison"]));
    await wait(5 * SECOND);
    await settle(member.commit(2, "u"));
    await append();
    await wait(45 * SECOND);
    const committed = [
      { topic: "u", offset: 2 },
      { topic: "t", offset },
    ];
    const [finding] = await findings();
    expect(finding).toMatchObject({ committed });
    expect(finding.commands[0]).toContain("consume u --partition 0 --offset 1 --max 2");
  });

  test("after its coordinator has moved, a group is undecided for as long as its member may hang", async () => {
    const { cluster, brokers, settle, wait, facts, append, steadyMember } = await scene(protocol, { brokers: 3 });
    const member = await steadyMember();
    expect(undecidedGroups([await facts()])).toEqual([]);
    await append();
    await brokers.stop(cluster.leaderId(OFFSETS));
    await cluster.ready();
    for (let count = 0; count < 36; count++) {
      expect(undecidedGroups([await facts()]), `check ${count}`).toEqual(["g"]);
      await wait(10 * SECOND);
      // Its max.poll.interval.ms has passed.
      if (count === 28) await settle(member.leave());
    }
  });

  test("a minute after its coordinator has moved, a healthy group is no longer undecided", async () => {
    const { cluster, brokers, facts, append, steadyMember, healthy, catchUp } = await scene(protocol, { brokers: 3 });
    const member = await steadyMember();
    await brokers.stop(cluster.leaderId(OFFSETS));
    await cluster.ready();
    await healthy(MINUTE, () => append().then(() => catchUp(member)));
    expect(undecidedGroups([await facts()])).toEqual([]);
  });

  test("a member that hangs is still reported after it has left for not polling, until the offset is reset", async () => {
    const { client, settle, wait, findings, end, append, steadyMember } = await scene(protocol);
    const member = await steadyMember();
    await append();
    await append();
    await wait(5 * MINUTE);
    await settle(member.leave());
    await wait(MINUTE);
    expect(await findings()).toMatchObject([{ message: expect.stringContaining("client left 1 minute ago") }]);
    await settle(commitOffsets(client, "g", "t", [end() - 1]));
    expect(await findings()).toEqual([]);
  });

  test.each([
    ["a young member leaves", 0, (member) => member.leave()],
    ["an old member leaves", 6 * MINUTE, (member) => member.leave()],
    ["Java's member leaves", 6 * MINUTE, (member) => member.leave("the consumer is being closed")],
    ["a member is killed", 0, (member) => member.halt()],
  ])("when %s, its finding stays as a past one until the group moves on", async (_name, ageMs, stop) => {
    const { client, settle, wait, findings, end, append, steadyMember } = await scene(protocol);
    const member = await steadyMember();
    for (let count = 0; count < ageMs / (5 * SECOND); count++) {
      await wait(5 * SECOND);
      await append();
      await settle(member.commit(end()));
    }
    const committed = [{ topic: "t", partition: 0, offset: end() }];
    await append();
    await wait(45 * SECOND);
    expect((await findings()).map(({ isPast }) => isPast)).toEqual([undefined]);
    await settle(stop(member));
    for (const forMs of [25 * SECOND, MINUTE, 90 * MINUTE]) {
      await wait(forMs);
      expect(await findings()).toMatchObject([{ code: "partition-stuck", isPast: true, committed }]);
    }
    await settle(commitOffsets(client, "g", "t", [end()]));
    expect(await findings()).toEqual([]);
  });

  test("a finding that only a scrape has seen outlasts a hand-over, and is present again when the next member hangs", async () => {
    const { settle, wait, scrape, findings, end, append, join, steadyMember, catchUp } = await scene(protocol);
    const first = await steadyMember();
    const offset = end();
    await append();
    await wait(45 * SECOND);
    await scrape();
    const second = await join();
    await settle(first.leave());
    await wait(5 * SECOND);
    expect(await findings()).toMatchObject([{ offset, isPast: true }]);
    for (let count = 0; count < 9; count++) await wait(5 * SECOND).then(() => settle(second.commit(offset)));
    expect((await findings()).map(({ isPast }) => isPast)).toEqual([undefined]);
    await catchUp(second);
    expect(await findings()).toEqual([]);
  });

  test("a group that has never committed has an unknown lag, also after its member has left", async () => {
    const { admin, settle, scrape, append, join } = await scene(protocol);
    await append();
    await append();
    const member = await join();
    for (const clientId of ["app", undefined]) {
      expect(await settle(unreadPartitions(admin, "g"))).toMatchObject([{ isCommitted: false, lag: 2, clientId }]);
      const families = await scrape();
      expect(valuesOf(families, "kafka_consumergroup_lag_sum")).toEqual([]);
      expect(valuesOf(families, "odradek_group_lag_max")).toEqual([2]);
      await settle(member.leave());
    }
  });

  test("a member that hangs and leaves after a short poll interval is stuck within a minute, and stays so", async () => {
    const { brokers, settle, wait, findings, append, join, healthy, catchUp } = await scene(protocol);
    const appendNow = () => append(Math.floor(brokers.node(1).host.clock.wallMs()));
    const member = await join("app", { pollIntervalMs: 10 * SECOND });
    await healthy(15 * SECOND, () => appendNow().then(() => catchUp(member)));
    await appendNow();
    await wait(10 * SECOND);
    await settle(member.leave());
    for (let count = 0; count < 80; count++) {
      await wait(30 * SECOND);
      await appendNow();
      expect(await findings(), `check ${count}`).toMatchObject([
        { message: expect.stringContaining("had stopped polling") },
      ]);
    }
  });

  test("a lone consumer that crashes on a record is stuck also while it is away, and was stuck once it stays away", async () => {
    const { settle, wait, findings, end, append, join, steadyMember } = await scene(protocol);
    const first = await steadyMember();
    const offset = end();
    await append();
    await settle(first.leave());
    for (let count = 1; count <= 4; count++) {
      await wait(10 * SECOND);
      await settle((await join(`consumer-g-${count}`)).leave());
    }
    await wait(5 * SECOND);
    const stuck = [{ code: "partition-stuck", offset, message: expect.stringContaining("without getting further") }];
    expect(await findings()).toMatchObject(stuck);
    await wait(11 * MINUTE);
    expect(await findings()).toMatchObject([{ code: "partition-stuck", offset, isPast: true }]);
  });

  test("a job that has turned to another topic is not stuck in its old one", async () => {
    const { cluster, brokers, settle, wait, append, findings, steadyMember } = await scene(protocol);
    await cluster.createTopic("other", [1]);
    await settle((await steadyMember()).leave());
    await append();
    for (let count = 0; count < 4; count++) {
      await wait(MINUTE);
      const job = new ScriptedMember(brokers.client({ clientId: "app" }), { protocol, groupId: "g" });
      job.topics = ["other"];
      await settle(job.join());
      await wait(3 * SECOND);
      await settle(job.leave());
      expect(await findings()).toEqual([]);
    }
  });

  test("a sink that commits every 20 records is healthy when its backlog has ended", async () => {
    const { settle, wait, append, join, healthy } = await scene(protocol);
    for (let count = 0; count < 100; count++) await append();
    const member = await join();
    for (let offset = 20; offset <= 100; offset += 20) await wait(100).then(() => settle(member.commit(offset)));
    await healthy(1.5 * MINUTE, () => append());
  });

  test("a subscription that grows with a pattern's new topics is healthy", async () => {
    const { join, healthy } = await scene(protocol);
    const member = await join();
    await healthy(MINUTE, async (elapsedMs) => void (member.topics = [...member.topics, `new-${elapsedMs}`]));
  });

  test("a consumer that is stopped after a long run is healthy while records pile up", async () => {
    const { settle, wait, append, healthy, catchUp, steadyMember } = await scene(protocol);
    const member = await steadyMember();
    for (let count = 0; count < 70; count++) await wait(5 * SECOND).then(() => catchUp(member));
    await append();
    await settle(member.leave());
    await healthy(2 * MINUTE, () => append());
  });

  test.each(["leave", "halt"])("two rolling restarts of twenty consumers that %s are healthy", async (stop) => {
    const { settle, wait, append, end, facts, findings, join } = await scene(protocol);
    const members = [];
    for (let count = 0; count < 20; count++) members.push(await join());
    for (let count = 0; count < 40; count++) {
      await append();
      await wait(3 * SECOND);
      await settle(members[0].commit(end()));
      await append();
      await settle(members.shift()[stop]());
      members.push(await join());
      expect(await findings()).toEqual([]);
    }
    expect((await facts()).events.length).toBeGreaterThan(80);
  });

  test("a job that runs every minute, and one that finds an old backlog, are healthy", async () => {
    const { settle, wait, append, join, healthy, catchUp, steadyMember } = await scene(protocol);
    await settle((await steadyMember()).leave());
    for (const pauseMs of [...Array.from({ length: 7 }, () => MINUTE), 40 * MINUTE]) {
      await append(0);
      await wait(pauseMs);
      const [first, second] = [await join(), await join()];
      await healthy(10 * SECOND);
      await catchUp(first);
      await settle(first.leave());
      await settle(second.leave());
    }
  });

  test("rare commits are healthy from the start, and stuck after three pauses", async () => {
    const { wait, append, findings, join, healthy, catchUp } = await scene(protocol);
    const member = await join();
    await catchUp(member);
    await healthy(6 * MINUTE, async (elapsedMs) => {
      await append();
      if (elapsedMs % (2 * MINUTE) === 0) await catchUp(member);
    });
    await append();
    await healthy(5 * MINUTE, () => append());
    // Without a timestamp, the leader's samples may understate an old record's wait by a quarter.
    await wait(3.5 * MINUTE);
    expect(await findings()).toMatchObject([{ code: "partition-stuck" }]);
  });

  test("the clock starts again when the coordinator moves", async () => {
    const { cluster, brokers, settle, wait, facts, findings, append, end, steadyMember, healthy } = await scene(
      protocol,
      { brokers: 3 },
    );
    const member = await steadyMember();
    const offset = end();
    await append();
    await wait(25 * SECOND);
    await brokers.stop(cluster.leaderId(OFFSETS));
    await cluster.ready();
    await healthy(25 * SECOND, () => settle(member.commit(offset)));
    expect((await facts()).events).toEqual([]);
    await wait(15 * SECOND);
    expect(await findings()).toMatchObject([{ code: "partition-stuck", offset }]);
  });
});

test("an idle topic is healthy, and so is its next record with an old timestamp", async () => {
  const { append, healthy, steadyMember } = await scene("classic");
  await steadyMember();
  await healthy(2 * MINUTE);
  await append(0);
  await healthy(25 * SECOND);
});

test("markers, aborted records and an open transaction are no unread records, and a late commit starts the wait", async () => {
  const { cluster, admin, settle, wait, findings, end, healthy, catchUp, steadyMember } = await scene("classic");
  const member = await steadyMember();
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "read");
  await catchUp(member);
  await cluster.end(producer, true);
  await healthy(MINUTE);
  await cluster.write(producer, "t", 1, "aborted");
  await cluster.end(producer, false);
  await healthy(MINUTE);
  const offset = end();
  await cluster.write(producer, "t", 2, "open");
  await healthy(MINUTE);
  expect(await settle(unreadPartitions(admin, "g"))).toEqual([]);
  await cluster.end(producer, true);
  await healthy(25 * SECOND);
  await wait(15 * SECOND);
  expect(await findings()).toMatchObject([{ code: "partition-stuck", offset }]);
  expect(await settle(unreadPartitions(admin, "g"))).toMatchObject([{ lag: 5, oldest: { offset } }]);
});

test("a gap that compaction has left at the end is no unread record", async () => {
  const configs = {
    "cleanup.policy": "compact",
    "segment.ms": "1000",
    "delete.retention.ms": "0",
    "min.cleanable.dirty.ratio": "0",
  };
  const { cluster, client, settle, wait, end, join, healthy } = await scene("classic", {
    configs,
    settings: ["log.cleaner.backoff.ms=1000"],
  });
  const { clock } = client.host;
  const produce = async (...values) => {
    const records = [
      buildBatch(values.map(([key, value]) => ({ key: Buffer.from(key), value, timestamp: clock.wallMs() }))),
    ];
    const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
    await cluster.send("t", apis.produce, 9, { transactionalId: null, acks: -1, timeoutMs: 5000, topicData });
  };
  await produce(["kept", Buffer.from("x")], ["gone", Buffer.from("x")], ["gone", null]);
  // Only aborted records follow, which roll the segment.
  const producer = await cluster.init();
  for (let baseSequence = 0; baseSequence < 6; baseSequence++) {
    await wait(5 * SECOND);
    await cluster.add(producer, ["t"]);
    const record = { key: Buffer.from("k"), value: Buffer.from("x"), timestamp: clock.wallMs() };
    const records = [buildBatch([record], { ...producer, baseSequence, transactional: true })];
    const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
    await cluster.send("t", apis.produce, 9, { transactionalId: "x", acks: -1, timeoutMs: 5000, topicData });
    await cluster.end(producer, false);
  }
  expect([await cluster.read("t"), end()]).toEqual([["x"], 15]);
  const member = await join();
  await healthy(MINUTE, () => settle(member.commit(1)));
});

test("Java's reason names the poll interval, and a member that does not rejoin is named", async () => {
  const { settle, wait, facts, join } = await scene("classic");
  await settle((await join("slow", { pollIntervalMs: 7000 })).leave("consumer poll timeout has expired."));
  await settle((await join("hung", { pollIntervalMs: 8000 })).halt());
  await join("new", { pollIntervalMs: 8000 });
  await wait(SECOND);
  expect((await facts()).events.filter(({ cause }) => cause !== "joined")).toMatchObject([
    { cause: "poll-interval", clientId: "slow", timeoutMs: 7000, reason: "consumer poll timeout has expired." },
    { cause: "rejoin-timeout", clientId: "hung", timeoutMs: 8000, durationMs: expect.closeTo(8000, -2) },
  ]);
});

test("only a request that asks gets the activity, and a deleted group leaves none", async () => {
  const { cluster, admin, settle, scrape, steadyMember } = await scene("classic");
  await settle((await steadyMember()).leave());
  const describeWith = async (wantsActivity) =>
    (
      await cluster.send(OFFSETS, apis.describeGroups, 5, {
        groups: ["g"],
        includeAuthorizedOperations: false,
        wantsActivity,
      })
    ).groups[0];
  expect(await describeWith(false)).toMatchObject({ hasActivity: false, rebalanceEvents: [] });
  expect((await describeWith(true)).rebalanceEvents).toHaveLength(2);
  const historyBytes = async () =>
    (await scrape()).get("odradek_state_bytes").samples.get('odradek_state_bytes{kind="histories"}');
  const before = await historyBytes();
  await settle(admin.groups.delete(["g"]));
  expect((await describeWith(true)).rebalanceEvents).toEqual([]);
  expect(await historyBytes()).toBeLessThan(before);
});

test("a pool that fills up drops the histories before it refuses anything, and the group goes on", async () => {
  const { client, settle, facts, scrape, catchUp, steadyMember } = await scene("classic", {
    memory: memoryOf(8 * 2 ** 20),
  });
  const member = await steadyMember();
  expect((await facts()).events).toHaveLength(1);
  for (let count = 0; (await facts()).events.length > 0; count++)
    await settle(commitOffsets(client, `${count}`.padEnd(20_000, "x"), "t", [0]));
  expect(new Set(valuesOf(await scrape(), "odradek_state_refusals_total"))).toEqual(new Set([0]));
  await catchUp(member);
});

test("a caller sees a group's history, a stall and a record only with the permission for each", async () => {
  const cluster = await AclCluster.secured(2, ["num.partitions=1"]);
  const { world } = cluster;
  const own = cluster.client({ host: cluster.adminNode.host });
  await world.settle(own.metadata(["t"], { create: true }));
  await world.settle(appendValues(own, "t", ["a", "b"], { timestamp: 1 }));
  const member = new ScriptedMember(own, { protocol: "classic", groupId: "g" });
  await world.settle(member.join());
  for (let count = 0; count < 9; count++) await world.run({ forMs: 5000 }).then(() => world.settle(member.commit(1)));
  const seenWith = async (...grants) => {
    await cluster.grantOnly(...grants);
    const admin = adminOf(cluster.client(), 5000);
    const [{ history, events, stalls }] = await world.settle(surveyGroups(admin, ["g"]));
    const unread = history === "kept" ? await world.settle(unreadPartitions(admin, "g")) : [];
    return [history, events.length, stalls.length, unread.map(({ oldest }) => oldest?.offset)];
  };
  expect(await seenWith("Describe Topic t")).toEqual(["unavailable", 0, 0, []]);
  expect(await seenWith("Describe Group g")).toEqual(["kept", 1, 0, []]);
  expect(await seenWith("Describe Group g", "Describe Topic t")).toEqual(["kept", 1, 1, [undefined]]);
  expect(await seenWith("Describe Group g", "Read Topic t")).toEqual(["kept", 1, 1, [1]]);
});

test("a caller sees a past stall and the last member's topics only if it may describe them", async () => {
  const cluster = await AclCluster.secured(1, ["num.partitions=1"]);
  const { world } = cluster;
  const own = cluster.client({ host: cluster.adminNode.host });
  await world.settle(own.metadata(["t"], { create: true }));
  await world.settle(appendValues(own, "t", ["a", "b"], { timestamp: 1 }));
  const member = new ScriptedMember(own, { protocol: "classic", groupId: "g" });
  await world.settle(member.join());
  for (let count = 0; count < 9; count++) await world.run({ forMs: 5000 }).then(() => world.settle(member.commit(1)));
  await world.settle(surveyGroups(adminOf(own, 5000), ["g"]));
  await world.settle(member.leave());
  const seenWith = async (...grants) => {
    await cluster.grantOnly(...grants);
    const [{ pastStalls, topics }] = await world.settle(surveyGroups(adminOf(cluster.client(), 5000), ["g"]));
    return [pastStalls.length, topics];
  };
  expect(await seenWith("Describe Group g")).toEqual([0, []]);
  expect(await seenWith("Describe Group g", "Describe Topic t")).toEqual([1, ["t"]]);
});
