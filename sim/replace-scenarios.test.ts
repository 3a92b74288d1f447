// @tier release
import { describe, expect, test } from "vitest";
import { deletePartitionRecords } from "../src/admin/partitions.ts";
import { crc32 } from "../src/kafka/records/crc.ts";
import { produce } from "../src/kafka/protocol/messages/produce.ts";
import { joinGroup } from "../src/kafka/protocol/messages/join-group.ts";
import { buildBatch } from "../src/kafka/records/build.ts";
import { partitionFor } from "../src/kafka/client/producer/partitioner.ts";
import { readZooKeeperOffsets } from "../src/kafka/znodes/consumer-offsets.ts";
import { ZooKeeperClient } from "../src/zookeeper/client/client.ts";
import { writeConsumerZnodes } from "../test/support/clusters/zookeeper-group.ts";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { withMistakes } from "../test/support/simulated/mistakes.ts";

const RESTORE = "restore /b --topic t";
const KINDS = ["recreated", "emptied", "junk"];
const unread = (partitions: string[][]) => partitions.map((values) => values.slice(1));
/** A group that has read all good records stays behind them. */
const leftFor = (kind: string, partitions: string[][]) =>
  kind === "junk" ? partitions.map(() => []) : unread(partitions);
const failure = (text: string | RegExp, code = "ERR_RESTORE") => ({ code, stderr: expect.stringMatching(text) });

test.each(KINDS)("backups before and after the restore change nothing: %s", async (kind) => {
  const { source, target, world, mistakes, read, write } = await withMistakes({ target: 1 });
  const { options, expected } = await mistakes[kind]();
  for (let run = 0; run < 2; run++) await source.succeed("backup /b");
  await source.succeed(`${RESTORE}${options} --dry-run`);
  await source.succeed(`${RESTORE}${options} --yes`);
  expect([await read(), await read({ group: "g" })]).toEqual([expected, leftFor(kind, expected)]);
  expect(await source.configs("t")).toEqual({ "flush.ms": "9999" });
  await world.run({ forMs: 1000 });
  const later = await write("later", 9);
  const all = expected.map((values, at) => [...values, ...later[at]]);
  for (const command of ["backup /b", "backup /b --check"]) {
    if (kind !== "junk") expect((await source.succeed(`${RESTORE} --yes`)).stderr).not.toContain("replaces");
    await source.succeed(command);
  }
  await target.succeed("restore /b");
  for (const on of [source, target])
    expect([await read({ on }), await read({ on, group: "g" })]).toEqual([all, kind === "junk" ? later : unread(all)]);
});

test("the slower of two runs of one restore does not wait for its timeout once the other has opened the topic", async () => {
  for (let lateMs = 0; lateMs < 120; lateMs += 6) {
    const { source, world, old, read } = await withMistakes({ seed: lateMs + 1 });
    const command = `${RESTORE} --as u`;
    const [beganMs, first] = [world.nowMs, source.begin(command)];
    await world.run({ forMs: lateMs });
    await world.settle(Promise.all([first, source.begin(command)]), 300_000);
    expect(world.nowMs - beganMs, `with a second run after ${lateMs} ms`).toBeLessThan(10_000);
    await source.succeed(command);
    expect(await read({ topic: "u" })).toEqual(old);
  }
});

test("the plan names a group in ZooKeeper that a replacement moves, though no backup has it", async () => {
  const { source, world, brokers, mistakes } = await withMistakes();
  await mistakes.recreated();
  const client = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 10_000 });
  client.start();
  await world.settle(writeConsumerZnodes(client, { "app/offsets/t/0": "5" }));
  const command = `${RESTORE} --zookeeper zookeeper:2181`;
  expect((await source.succeed(`${command} --dry-run`)).stderr).toMatch(/Move these groups: .*app to offset 0 of t-0/);
  await source.succeed(`${command} --yes`);
  const { offsets } = await source.inZooKeeper(readZooKeeperOffsets(["t"]));
  expect(offsets).toContainEqual({ group: "app", topic: "t", partition: 0, offset: 0 });
});

describe("an interrupted replacement", () => {
  /** Asks for the topic and writes to it without a pause. Returns the values that were acknowledged. */
  function forgottenProducer({ source, askForTopic, nowMs }) {
    const { client } = source.admin;
    const acknowledged: string[] = [];
    let isRunning = true;
    const send = async (key: string): Promise<void> => {
      const { partitions } = (await askForTopic()).topics[0];
      const at = partitions.find(
        ({ partitionIndex }) => partitionIndex === partitionFor(Buffer.from(key), partitions.length),
      );
      if (at === undefined || at.leaderId < 0) return;
      const batch = buildBatch([{ key: Buffer.from(key), value: Buffer.from(key), timestamp: nowMs() }]);
      const topicData = [{ name: "t", partitionData: [{ index: at.partitionIndex, records: [batch] }] }];
      const request = { transactionalId: null, acks: -1, timeoutMs: 5000, topicData };
      const { response } = await client.send(at.leaderId, produce, () => request);
      if (response.responses[0].partitionResponses[0].errorCode === 0) acknowledged.push(key);
    };
    const running = (async () => {
      for (let count = 0; ; count++) {
        if (!isRunning) return acknowledged;
        await send(`forgotten${count}`);
        await client.pause(10);
      }
    })();
    return () => {
      isRunning = false;
      return running;
    };
  }

  /** Cuts the operator's power after this many of its events. Returns how many there were, which is fewer if the command has ended. */
  async function interrupt({ source, world, operator }, command: string, eventsMax: number): Promise<number> {
    let [events, hasEnded] = [0, false];
    operator.afterEvent.push(() => events++);
    void source.begin(command).then(() => (hasEnded = true));
    await world.run({ withinMs: 120_000, until: () => hasEnded || events >= eventsMax });
    operator.afterEvent.pop();
    if (!hasEnded) operator.powerLoss();
    return events;
  }

  test.each(KINDS)(
    "is finished by the same command, whatever producers and backups do: %s",
    { timeout: 3_600_000 },
    async (kind) => {
      const step = shortOrFull(29, 1);
      for (let eventsMax = step, events = step; events === eventsMax;) {
        eventsMax += step;
        const clusters = await withMistakes({ seed: eventsMax });
        const { source, world, mistakes, read } = clusters;
        const { options, expected } = await mistakes[kind]();
        const command = `${RESTORE}${options} --yes`;
        const stopProducer = forgottenProducer(clusters);
        events = await interrupt(clusters, command, eventsMax);
        await world.run({ forMs: 300 });
        if (eventsMax % 2 === 0) await source.odradek("backup /b --timeout 2000");
        const { stderr } = await source.succeed(command);
        await world.run({ forMs: 100 });
        const acknowledged = await world.settle(stopProducer());

        const where = `${eventsMax} events:\n${stderr}`;
        const [found, ofGroup] = [await read(), await read({ group: "g" })];
        const own = (partitions: string[][]) =>
          partitions.map((values) => values.filter((value) => !value.startsWith("forgotten")));
        expect([own(found), own(ofGroup)], `after ${where}`).toEqual([expected, leftFor(kind, expected)]);
        expect([await source.topics(), await source.configs("t")], `after ${where}`).toEqual([
          ["t"],
          { "flush.ms": "9999" },
        ]);
        if (kind === "junk") continue;
        const ofPartition = (at: number) => acknowledged.filter((key) => partitionFor(Buffer.from(key), 3) === at);
        expect(found, `after ${where}`).toEqual(expected.map((values, at) => [...values, ...ofPartition(at)]));
      }
    },
  );

  test("names the command that finishes it, and needs its saved topic", async () => {
    const { source, world, operator, mistakes, read } = await withMistakes();
    const { expected } = await mistakes.recreated();
    void source.begin(`${RESTORE} --yes --save-to /saved`);
    for (let topics = ["t"]; topics.includes("t"); topics = await source.topics()) await world.run({ forMs: 1 });
    operator.kill();
    for (const other of ["restore /b", `${RESTORE} --until 2001-01-01T00:00:00Z --yes`])
      expect(await source.odradek(other)).toMatchObject(failure(`Finish it first with odradek ${RESTORE}\\.`));
    expect((await source.odradek("topics create t")).stderr).toContain("odradek restore is replacing topic t");
    operator.host.disk.renameSync("/saved", "/moved");
    expect(await source.odradek(RESTORE)).toMatchObject(failure("saved topic t in /saved/t-.*--save-to"));
    await source.succeed(`${RESTORE} --save-to /moved`);
    expect(await read()).toEqual(expected);
  });
});

describe("the newer records of a recreated topic", () => {
  test("go where librdkafka puts their keys, if the backup's keys are there", async () => {
    const { source, mistakes, read } = await withMistakes({
      source: 3,
      partitioner: (key, count) => (crc32(key) >>> 0) % count,
    });
    const { expected } = await mistakes.recreated();
    await source.commit("late", "t", 4);
    await source.succeed(`${RESTORE} --yes`);
    expect([await read(), await read({ group: "late" })]).toEqual([expected, expected]);
  });

  test("go into a separate topic if the producers choose partitions in their own way", async () => {
    const { source, mistakes, read, old } = await withMistakes({ partitioner: (key, count) => key.at(-1) % count });
    await mistakes.recreated();
    const newer = await read();
    const { stderr } = await source.succeed(`${RESTORE} --yes`);
    const [, topic] = /Topic (\S+) has the 9 newer records of t/.exec(stderr);
    expect(stderr).toContain(`put them into topic ${topic}`);
    expect([await read(), await read({ topic }), await source.topics()]).toEqual([old, newer, ["t", topic]]);
  });

  test("go into a separate topic if they are a new registry's", async () => {
    const { source, world } = await withMistakes();
    for (const value of ["old", "new"]) {
      await world.settle(source.admin.cluster.deleteTopics(["_schemas"]));
      await source.succeed("topics create _schemas --partitions 1");
      await source.write("_schemas", value);
      if (value === "old") await source.succeed("backup /b");
    }
    await source.succeed("restore /b --topic _schemas --yes");
    const separate = (await source.topics()).find((name) => name.startsWith("_schemas-"));
    expect([await source.values("_schemas"), await source.values(separate)]).toEqual(["old", "new"]);
  });

  test("follow without a partitioner if they have no keys, also from more partitions", async () => {
    const { source, world, read, old, nowMs } = await withMistakes({ partitioner: (key, count) => key.at(-1) % count });
    await world.settle(source.admin.cluster.deleteTopics(["t"]));
    await source.succeed("topics create t --partitions 5");
    for (const at of [1, 4])
      await source.send("t", [{ key: null, value: Buffer.from(`new${at}`), timestamp: nowMs() }], at);
    await source.succeed(`${RESTORE} --yes`);
    expect(await read()).toEqual(old.with(1, [...old[1], "new1", "new4"]));
  });
});

describe("an emptied topic", () => {
  test("gets its records back after backups have seen them go bit by bit, and names those that no backup has", async () => {
    const { source, world, read, readAll, write, old } = await withMistakes();
    await source.succeed("topics alter t --set retention.ms=20000 --set segment.ms=1000");
    const copied: string[][][] = [old];
    for (const prefix of ["a", "b", "c"]) {
      copied.push(await write(prefix, 9));
      await source.succeed("backup /b");
      await world.run({ forMs: 15_000 });
      await readAll("g");
    }
    await write("lost", 9);
    while ((await read()).flat().length > 0) await world.run({ forMs: 10_000 });
    await source.succeed("topics alter t --set retention.ms=-1");
    const { stderr } = await source.succeed(`${RESTORE} --yes`);
    expect(stderr).toMatch(/Keep its configs.*g from offset \d+ to offset 1 of t-0.*stay lost: t-0/s);
    const expected = old.map((_, at) => copied.flatMap((one) => one[at]));
    expect([await read(), await read({ group: "g" })]).toEqual([expected, unread(expected)]);
    expect(await source.configs("t")).toEqual({ "flush.ms": "9999", "retention.ms": "-1", "segment.ms": "1000" });
  });

  test("is not one whose usual retention has deleted records", async () => {
    const { source, world, read } = await withMistakes({ settings: ["log.retention.ms=20000"] });
    while ((await read()).flat().length > 0) await world.run({ forMs: 10_000 });
    const { code, stderr } = await source.odradek(`${RESTORE} --yes`);
    expect(stderr).not.toMatch(/replaces|lost nothing/);
    expect([code, stderr]).toEqual([1, expect.stringContaining("--no-skip-deleted")]);
  });
});

test("a refill needs no consent, and replaces no other topic of the command", async () => {
  const { source, world, brokers } = await withMistakes({
    source: 2,
    settings: ["unclean.leader.election.enable=true"],
  });
  for (const [topic, broker] of Object.entries({ lost: 2, trimmed: 1 })) {
    await source.succeed(`topics create ${topic} --replica-assignment ${broker}`);
    await source.write(topic, "a b");
  }
  await source.succeed("backup /b");
  await world.settle(
    deletePartitionRecords(source.admin.client, [{ topic: "trimmed", partition: 0, offset: 1 }], 5000),
  );
  await brokers.stop(2);
  brokers.replace(2);
  await brokers.start(2);
  await world.run({ forMs: 5000 });
  const { stderr } = await source.odradek("restore /b --topic lost --topic trimmed");
  expect([await source.values("lost"), await source.values("trimmed")], `the refill:\n${stderr}`).toEqual(["a b", "b"]);
  await source.succeed("restore /b --topic trimmed --yes");
  expect(await source.values("trimmed")).toBe("a b");
});

test("a restore of one topic names the ACLs that it leaves out, with commands that add them", async () => {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
  const { source, target } = await withMistakes({ target: 1, settings });
  await source.succeed("acls add --principal pay --producer --consumer --topic t --group pay- --prefix");
  await source.succeed("acls add --principal eve --deny --operation Read --host 10.0.0.1 --group g");
  const wanted = (await source.succeed("acls list")).stdout.split("\n").toSorted();
  await source.succeed("acls add --principal other --consumer --topic u --group h --prefix");
  await source.succeed("backup /b");
  const commands = (await target.succeed(RESTORE)).stderr.match(/(?<=odradek )acls add.*/g);
  expect(commands).toHaveLength(3);
  for (const command of commands) await target.succeed(command);
  expect((await target.succeed("acls list")).stdout.split("\n").toSorted()).toEqual(wanted);
  expect((await target.succeed(RESTORE)).stderr).not.toContain("Left out");
});

test("a time within the topic's own transactions needs a choice", async () => {
  const { source, world, write, nowMs } = await withMistakes();
  const commit = async (value: string) => world.settle((await source.openTransaction("t", value)).commit());
  await commit("copied");
  await source.succeed("backup /b");
  await commit("uncopied");
  const command = `${RESTORE} --until ${new Date(nowMs()).toISOString()} --yes`;
  await world.run({ forMs: 1000 });
  await write("junk", 9);
  expect(await source.odradek(command)).toMatchObject(failure("--whole-transactions.*--no-whole-transactions"));
  await source.succeed(`${command} --no-whole-transactions`);
  expect(await source.values("t")).toMatch(/ copied uncopied$/);
  await source.succeed(`${command} --whole-transactions`);
  expect(await source.values("t")).toMatch(/ copied$/);
});

test("two topics return together, and a third that is missing is created", async () => {
  const { source, world, mistakes, read } = await withMistakes();
  for (const topic of ["u", "gone"]) {
    await source.succeed(`topics create ${topic} --partitions 1`);
    await source.write(topic, "a b");
  }
  await source.succeed("backup /b");
  const { options, expected } = await mistakes.junk();
  await source.write("u", "junk");
  await world.settle(source.admin.cluster.deleteTopics(["gone"]));
  const { stderr } = await source.succeed(`${RESTORE} --topic u --topic gone${options} --yes`);
  expect(stderr).toMatch(/This restore replaces topic t .*replaces topic u .*Create 1 topic: gone/s);
  expect([await read(), await source.values("u"), await source.values("gone")]).toEqual([expected, "a b", "a b"]);
});

test("last Tuesday's topic replaces the one in another cluster", async () => {
  const { source, target, mistakes, read } = await withMistakes({ target: 1 });
  const { options, expected } = await mistakes.junk();
  await source.succeed("backup /b");
  await target.succeed("topics create t --partitions 1");
  await target.write("t", "mine");
  const { stdout } = await target.succeed(`${RESTORE}${options} --yes --json`);
  expect(await read({ on: target })).toEqual(expected);
  await target.succeed(`restore ${JSON.parse(stdout).replaced.t} --topic t --yes`);
  expect(await read({ on: target })).toEqual([["mine"]]);
});

describe("a topic stays as it is, and takes writes", () => {
  async function expectRefusal({ source, read, write }, command: string, text: string | RegExp, code?: string) {
    const before = await read();
    expect(await source.odradek(`${command} --yes --timeout 3000`)).toMatchObject(failure(text, code));
    expect([await read(), await source.topics()]).toEqual([before, ["t"]]);
    await write("after", 9);
  }

  test("while one of its groups has members", async () => {
    const clusters = await withMistakes();
    await clusters.mistakes.recreated();
    const protocols = [{ name: "range", metadata: Buffer.alloc(0) }];
    const request = { groupId: "g", memberId: "", sessionTimeoutMs: 30_000, protocolType: "test", protocols };
    await clusters.brokers.send(1, joinGroup, 0, request);
    await expectRefusal(clusters, RESTORE, "These groups have members.*: g");
  });

  test("while a replica is down", async () => {
    const clusters = await withMistakes({ source: 3 });
    const { options } = await clusters.mistakes.junk();
    await clusters.brokers.stop(3);
    await expectRefusal(clusters, RESTORE + options, "Broker 3 is down");
  });

  test("if topics cannot be deleted", async () => {
    const clusters = await withMistakes({ settings: ["delete.topic.enable=false"] });
    await expectRefusal(clusters, RESTORE + (await clusters.mistakes.junk()).options, "delete.topic.enable=false");
  });

  test("if it cannot be saved", async () => {
    const clusters = await withMistakes();
    const { options } = await clusters.mistakes.junk();
    clusters.operator.disk.options.readOnly = true;
    await expectRefusal(clusters, RESTORE + options, "--save-to");
    await expectRefusal(clusters, `${RESTORE}${options} --save-to /saved`, "Topic t is as it was", "EROFS");
  });

  test("while a transaction could still add records", async () => {
    const clusters = await withMistakes();
    const { expected } = await clusters.mistakes.emptied();
    const producer = await clusters.source.openTransaction("t", "open");
    await expectRefusal(clusters, RESTORE, /open transaction/);
    await clusters.world.settle(producer.commit());
    await clusters.source.succeed(`${RESTORE} --yes`);
    expect((await clusters.read()).flat()).toEqual(expect.arrayContaining([...expected.flat(), "open", "after0"]));
  });
});
