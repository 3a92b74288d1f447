// @tier release
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { surveyedStatus } from "../src/cli/odradek/health/status.ts";
import { clusterStatus } from "../src/run/local-cluster/status.ts";
import { doctor } from "../src/cli/odradek/health/doctor.ts";
import { KafkaClient } from "../src/kafka/client/kafka-client.ts";
import { OperationalError } from "../src/lib/error.ts";
import { PrintedIo } from "../test/support/commands/admin-io.ts";
import { withMistakes } from "../test/support/simulated/mistakes.ts";

/** Mistakes that come together, or after an earlier restore. */

const RESTORE = "restore /b --topic t --yes";

async function setUp(options = {}) {
  const clusters = await withMistakes(options);
  const { source, world, nowMs } = clusters;
  const run = async (...commands: string[]) => {
    let stderr = "";
    for (const command of commands) {
      ({ stderr } = await source.succeed(command));
      await world.run({ forMs: 1100 });
    }
    return stderr;
  };
  /** The option for the present time. */
  const until = async () => {
    const option = ` --until ${new Date(nowMs()).toISOString()}`;
    await world.run({ forMs: 1000 });
    return option;
  };
  const values = async () => (await clusters.read()).flat().toSorted();
  return { ...clusters, run, until, values };
}

const sorted = (...lists: string[][][]) => lists.flat(2).toSorted();

describe("after junk was removed", () => {
  async function rewound() {
    const clusters = await setUp();
    const { options, expected } = await clusters.mistakes.junk();
    await clusters.run("backup /b", RESTORE + options);
    return { ...clusters, options, expected };
  }

  test("no restore brings it back, no backup advises that, and a trim can still be undone", async () => {
    const { source, run, write, values, expected } = await rewound();
    await source.odradek(RESTORE);
    expect(await values()).toEqual(sorted(expected));
    const after = await write("after", 9);
    expect(await run("backup /b")).toMatch(/^(?!.*refill).*A restore has replaced topic t/s);
    await source.odradek(RESTORE);
    expect(await values()).toEqual(sorted(expected, after));
    await run("topics trim t --partition 0 --before-offset 5", RESTORE);
    expect(await values()).toEqual(sorted(expected, after));
  });

  test("a topic that is emptied before the next backup needs a time", async () => {
    const { source, run, mistakes, values, options, expected } = await rewound();
    await mistakes.emptied();
    const emptied = await values();
    expect(await source.odradek(RESTORE)).toMatchObject({ stderr: expect.stringContaining("only --until replaces") });
    expect(await values()).toEqual(emptied);
    await run(RESTORE + options);
    expect(await values()).toEqual(sorted(expected));
  });
});

describe("a deleted topic", () => {
  test("returns although a backup has copied the empty one that a client has created", async () => {
    const { run, world, askForTopic, read, old } = await setUp();
    await run("topics delete t");
    await world.settle(askForTopic());
    await run("backup /b", RESTORE);
    expect(await read()).toEqual(old);
  });

  test.each(["deleted", "recreated"])("needs a choice if the accidental one has been %s too", async (kind) => {
    const { source, run, mistakes, values, old } = await setUp();
    await mistakes.recreated();
    await run("backup /b");
    await (kind === "deleted" ? run("topics delete t") : mistakes.recreated());
    expect(await source.odradek(RESTORE)).toMatchObject({
      code: "ERR_RESTORE",
      stderr: expect.stringMatching(/--copy 1: 30 records in 3 partitions.*--copy 2: 9 records in 1 partition/s),
    });
    await run(`${RESTORE} --copy 1`);
    expect(await values()).toEqual(expect.arrayContaining(old.flat()));
  });

  test("that was created again with configs returns with --copy", async () => {
    const { source, run, mistakes, read } = await setUp();
    const { expected } = await mistakes.recreated();
    await run("topics alter t --set flush.ms=9999", "backup /b");
    expect((await source.odradek(RESTORE)).stderr).toMatch(/--copy.*It then replaces the topic/);
    await run(`${RESTORE} --copy 1`);
    expect(await read()).toEqual(expected);
  });

  test.each([
    ["deleted again", ({ run }) => run("topics delete t")],
    ["backed up and deleted again", ({ run }) => run("backup /b", "topics delete t")],
    ["created again", ({ mistakes }) => mistakes.recreated()],
  ])("uses no offset twice if it has been %s since its restore", async (_, mistake) => {
    const clusters = await setUp();
    const { source, run, write, ends, old } = clusters;
    await run("topics delete t", RESTORE);
    await write("lost", 9);
    const used = await ends();
    await mistake(clusters);
    await run(`${RESTORE} --copy 1`);
    await write("next", 9);
    for (const partition of old.keys()) {
      const later = (await source.records("t", partition)).filter(({ value }) => /^(new|next)/.test(String(value)));
      expect(later[0].offset).toBe(used[partition]);
    }
  });

  test("stays as it is if its second restore is repeated", async () => {
    const { source, run, ends } = await setUp();
    const before = await ends();
    await run("topics delete t", RESTORE, "topics delete t", RESTORE);
    await source.odradek(RESTORE);
    expect(await ends()).toEqual(before);
  });

  test("returns from a directory that takes no note", async () => {
    const { operator, target, read, old } = await setUp({ target: 1 });
    operator.host.disk.openSync("/b/restored-offsets", "write").closeSync();
    expect((await target.succeed(RESTORE)).stderr).toContain("is unreadable");
    expect(await read({ on: target })).toEqual(old);
  });

  test("mentions its gap although its restore fails in the last steps", async () => {
    const { target, operator, world } = await setUp({ target: 1 });
    const restoring = target.begin(RESTORE);
    await world.run({ until: () => operator.disk.files.find("/b/restored-offsets") !== undefined, withinMs: 60_000 });
    world.net.clog("operator", "kafka2", 120_000);
    const { code, stderr } = await world.settle(restoring, 120_000);
    expect(code).not.toBe(0);
    expect(stderr).toContain("has skipped offsets");
  });

  test("returns in one run, whichever request loses its connection once the topic exists", async () => {
    const { source, brokers, run, read, old } = await setUp();
    const send = Reflect.get(KafkaClient.prototype, "send");
    let [failsAt, left] = [0, 0];
    const spy = vi.spyOn(KafkaClient.prototype, "send").mockImplementation(function (...request) {
      const fails = brokers.node(1).disk.files.find("/kafka/t-0") !== undefined && --left === 0;
      return fails ? Promise.reject(new OperationalError("ECONNRESET", "connection reset")) : send.apply(this, request);
    });
    onTestFinished(() => spy.mockRestore());
    while (left <= 0) {
      await run("topics delete t");
      left = ++failsAt;
      const { code, stderr } = await source.odradek(RESTORE);
      expect([code, stderr], `request ${failsAt}`).toEqual([0, expect.stringMatching(/3 of 3 partitions.* copied/)]);
      if (left <= 0) expect(await read()).toEqual(old);
    }
    expect(failsAt).toBeGreaterThan(10);
  });

  test("leaves its note also if others are restored at the same time", async () => {
    const { source, target, operator, world, run } = await setUp({ target: 1 });
    const names = ["t", "u", "v"];
    for (const name of names.slice(1)) {
      await run(`topics create ${name} --partitions 1`);
      await source.write(name, "x");
    }
    await run("backup /b");
    await world.settle(Promise.all(names.map((name) => target.begin(`restore /b --topic ${name}`))), 120_000);
    expect(await world.settle(operator.host.disk.readDirectory("/b/restored-offsets"))).toHaveLength(3);
  });

  test("returns at the same offsets however many drills have restored it elsewhere", async () => {
    const { target, run, ends } = await setUp({ target: 1 });
    const before = await ends();
    await target.succeed("restore /b");
    await run("topics delete t", RESTORE);
    expect(await ends()).toEqual(before);
  });

  test("is not refilled after its restore has been undone", async () => {
    const { source, run, mistakes, values } = await setUp();
    await mistakes.recreated();
    const before = await values();
    const [, saved] = /is saved in (\S+)\. /.exec(await run(RESTORE));
    const [, second] = /is saved in (\S+)\. /.exec(await run(`restore ${saved} --topic t --yes`));
    expect(second).toMatch(/^\/b\/replaced\/[^/]+$/);
    await run("backup /b");
    await source.odradek(RESTORE);
    expect(await values()).toEqual(before);
  });
});

describe("--until", () => {
  test("keeps the records of partitions that are newer than the backup, and the replicas", async () => {
    const { source, world, run, write, until, values, old } = await setUp({ source: 2 });
    await run("topics alter t --replication-factor 1", "backup /b");
    await run("topics alter t --replication-factor 2", "topics alter t --partitions 6");
    const good = await write("good", 30);
    const option = await until();
    await write("junk", 9);
    await run(RESTORE + option);
    expect(await values()).toEqual(sorted(old, good));
    const [{ partitions }] = await world.settle(source.admin.cluster.topics({ internal: false }));
    expect(partitions.map(({ replicas }) => replicas.length)).toEqual([2, 2, 2, 2, 2, 2]);
  });

  test("keeps the records of a topic that was empty at the backup", async () => {
    const { source, run, until } = await setUp();
    await run("topics create u --partitions 1", "backup /b");
    await source.write("u", "good");
    const option = await until();
    await source.write("u", "junk");
    await run(`restore /b --topic u --yes${option}`);
    expect(await source.values("u")).toBe("good");
  });

  test("names a partition where a missing timestamp hides older records", async () => {
    const { source, run, write, until } = await setUp();
    await source.write("t", "odd", 0, -1);
    await write("good", 30);
    expect(await run(RESTORE + (await until()))).toContain("The timestamps of t-0 are missing or out of order");
  });

  test("changes nothing if a timestamp in the future hides older records", async () => {
    const { source, write, until, values, nowMs } = await setUp();
    await source.write("t", "odd", 0, nowMs() + 600_000);
    await write("good", 30);
    const before = await values();
    expect(await source.odradek(RESTORE + (await until()))).toMatchObject({
      code: "ERR_BACKUP",
      stderr: expect.stringMatching(/t-0: offset \d+ has the timestamp \S+, which is in the future/),
    });
    expect(await values()).toEqual(before);
  });

  test("needs a choice within a transaction that no backup has seen", async () => {
    const { source, world, run, until, read, old } = await setUp();
    const producer = await source.openTransaction("t", "debit");
    const command = RESTORE + (await until());
    await world.settle(producer.send({ topic: "t", partition: 1, key: null, value: Buffer.from("credit") }));
    await world.settle(producer.commit());
    expect((await source.odradek(command)).stderr).toContain("--until may end within a transaction");
    await run(`${command} --whole-transactions`);
    expect(await read()).toEqual(old);
  });

  test("that was too early is corrected from the saved topic", async () => {
    const { run, write, until, values, old } = await setUp();
    const early = await until();
    const good = await write("good", 9);
    const right = await until();
    await write("junk", 9);
    const [, saved] = /is saved in (\S+)\. /.exec(await run(RESTORE + early));
    expect(await run(`${RESTORE}${right} --dry-run`)).toContain("restore from the topic that it saved");
    await run(`restore ${saved} --topic t --yes${right}`);
    expect(await values()).toEqual(sorted(old, good));
  });

  test.each(["junk", "recreated"])("needs a new backup for a time after an earlier restore: %s", async (mistake) => {
    const { source, run, mistakes, write, until, values } = await setUp();
    const { options } = await mistakes[mistake]();
    await run("backup /b", RESTORE + options);
    await write("after", 9);
    const wanted = await values();
    const command = RESTORE + (await until());
    await write("worse", 9);
    expect(await source.odradek(command)).toMatchObject({
      code: "ERR_RESTORE",
      stderr: expect.stringContaining("has been restored since its last backup"),
    });
    await run("backup /b", command);
    expect(await values()).toEqual(wanted);
  });

  test("cannot be in the future", async () => {
    const { source, write } = await setUp();
    await write("junk", 9);
    expect(await source.odradek(`${RESTORE} --until 2099-01-01T00:00:00Z`)).toMatchObject({
      code: "ERR_RESTORE",
      stderr: expect.stringContaining("which is in the future"),
    });
  });
});

describe("deleted records", () => {
  test("return although the topic has a limit of size, which stays", async () => {
    const { source, run, read, old } = await setUp();
    await run("topics alter t --set retention.bytes=1000000000", "backup /b");
    await run("topics trim t --partition 0 --before-offset 5", RESTORE);
    expect([await read(), await source.configs("t")]).toMatchObject([old, { "retention.bytes": "1000000000" }]);
  });

  test("of an earlier trim do not return when the command is repeated", async () => {
    const { source, run, read, old } = await setUp();
    for (const partition of [0, 1]) await run(`topics trim t --partition ${partition} --before-offset 5`, "backup /b");
    await run(RESTORE);
    await source.odradek(RESTORE);
    expect(await read()).toEqual(old.with(0, old[0].slice(5)));
  });

  test("do not return if the retention was shortened long ago", async () => {
    const { source, world, run, write } = await setUp({ settings: ["log.retention.ms=100000"] });
    await run("topics alter t --set retention.ms=30000 --set segment.ms=1000");
    for (let round = 0; round < 5; round++) {
      await write("usual", 9);
      await run("backup /b");
      await world.run({ forMs: 25_000 });
    }
    expect((await source.odradek(RESTORE)).stderr).not.toContain("replaces");
  });

  test("return without their short retention, which the next backup does not miss", async () => {
    const { run, mistakes } = await setUp();
    await mistakes.emptied();
    expect(await run("backup /b", RESTORE, "backup /b")).not.toContain("Gone from the cluster");
  });
});

test("a backup does not take a topic for deleted while a restore replaces it", async () => {
  const { source, target, world, operator, run, mistakes } = await setUp({ target: 1 });
  await mistakes.emptied();
  void source.begin(RESTORE);
  while ((await source.topics()).includes("t")) await world.run({ forMs: 1 });
  operator.kill();
  expect(await run("backup /b")).toContain("Topic t is left out until its restore has finished");
  await target.succeed("restore /b");
  expect(await target.topics()).toEqual(["t"]);
});

test("the doctor and status show an interrupted replacement until it is finished", async () => {
  const { source, world, brokers, operator, run, mistakes } = await setUp();
  const unfinished = async () => {
    const io = new PrintedIo(brokers.clientNode.host);
    await world.settle(doctor({ dir: "/nowhere", timeout: 2000, bootstrap: "kafka1", json: true }, io));
    return JSON.parse(io.stdout).findings.filter(({ code }) => code === "restore-unfinished");
  };
  const { host } = brokers.clientNode;
  const kafka = { host: "kafka1", port: 9092 };
  const status = async (json: boolean) => {
    const io = new PrintedIo(host);
    const code = await world.settle(
      surveyedStatus({ bootstrap: [kafka], zookeeper: undefined }, { json, timeout: 2000 }, io),
    );
    return [code, json ? JSON.parse(io.stdout).closedByRestore : io.stdout];
  };
  const local = () =>
    world.settle(clusterStatus(host, [{ id: 1, kafka, zookeeper: { host: "zookeeper", port: 2181 } }], {}));
  await mistakes.emptied();
  void source.begin(RESTORE);
  while (!("odradek.standby" in (await source.configs("t")))) await world.run({ forMs: 1 });
  operator.kill();
  const closedByRestore = ["odradek-replacing-t", "t"];
  const text = expect.stringContaining("closed to writes: odradek-replacing-t, t.");
  expect(await unfinished()).toMatchObject([{ severity: "problem", message: text }]);
  expect([await status(false), await status(true)]).toEqual([
    [1, text],
    [1, closedByRestore],
  ]);
  expect(await local()).toMatchObject({ healthy: false, closedByRestore });
  await run(RESTORE);
  expect(await status(true)).toEqual([0, undefined]);
  expect(await local()).toMatchObject({ healthy: true, closedByRestore: undefined });
  expect(await unfinished()).toEqual([]);
});

test("the plan names a topic's protection, which a copy under another name does not get", async () => {
  const { run, mistakes } = await setUp();
  await run("topics alter t --set odradek.protected=true", "backup /b", `${RESTORE} --as drill`, "topics delete drill");
  expect(await run(RESTORE + (await mistakes.junk()).options)).toContain("although it is protected");
});
