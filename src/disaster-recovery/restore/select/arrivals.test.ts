// @tier gate
import { describe, expect, test } from "vitest";
import { backupClusters } from "../../../../test/support/simulated/backup-clusters.ts";
import { PastRun } from "../../backup/format/history.ts";

const HOUR_MS = 3_600_000;

async function setUp(options = "--partitions 1") {
  const clusters = await backupClusters();
  const { source, world, operator } = clusters;
  await source.succeed(`topics create t ${options} --config retention.ms=-1`);
  const nowMs = () => operator.host.clock.wallMs();
  /** Only the backup's clock counts, so the tests pass time by setting it. */
  const wait = (ms = 600_000) => operator.clock.step(ms);
  const write = (values: string, errorMs = 0, partition = 0) => source.write("t", values, partition, nowMs() + errorMs);
  const backup = () => source.succeed("backup /b");
  const until = async () => {
    const option = `--until ${new Date(nowMs()).toISOString()}`;
    await world.run({ forMs: 10 });
    return option;
  };
  /** The commands that the refusal offers. */
  const refusal = async (cluster: typeof source, command: string) => {
    const { code, stderr } = await cluster.odradek(command);
    expect([code, stderr]).toEqual(["ERR_BACKUP", expect.stringContaining("contradict the timestamps")]);
    return Array.from(stderr.matchAll(/^ +odradek (restore .*)$/gm), ([, line = ""]) => line);
  };
  return { ...clusters, nowMs, wait, write, backup, until, refusal };
}

describe("--until refuses", () => {
  test("a timestamp in microseconds, and the offered command keeps the good records", async () => {
    const { source, nowMs, write, backup, until, refusal } = await setUp();
    await write("a");
    await write("b", nowMs() * 999);
    await write("c");
    await backup();
    const time = await until();
    await write("junk");
    await backup();
    const offers = await refusal(source, `restore /b --topic t ${time} --yes`);
    expect(offers.map((line) => line.split(" ").at(-1))).toEqual(["t-0=3", "t-0=4"]);
    expect(await source.values("t")).toBe("a b c junk");
    await source.succeed(`${offers[0]} --yes`);
    expect(await source.values("t")).toBe("a b c");
  });

  test("junk with old timestamps, and names only its partition", async () => {
    const { target, wait, write, backup, until, refusal } = await setUp("--partitions 2");
    await write("a");
    await backup();
    wait();
    await write("good", 0, 1);
    const time = await until();
    await write("junk junk", -HOUR_MS);
    await write("junk", 0, 1);
    await backup();
    const [certain = ""] = await refusal(target, `restore /b ${time}`);
    expect(certain).toMatch(/ --until-offset t-0=1$/);
    await target.succeed(certain);
    expect([await target.values("t"), await target.values("t", 1)]).toEqual(["a", "good"]);
  });

  test.each([
    ["old", -HOUR_MS],
    ["future", 1000 * HOUR_MS],
  ])("%s timestamps among the records that no run has copied", async (_, errorMs) => {
    const { source, wait, write, backup, until, refusal } = await setUp();
    await write("a");
    await backup();
    wait();
    await write("b");
    if (errorMs > 0) await write("c", errorMs);
    const time = await until();
    await write("junk", Math.min(errorMs, 0));
    const before = await source.values("t");
    const offers = await refusal(source, `restore /b --topic t ${time} --yes`);
    expect([offers.map((line) => line.split(" ").at(-1)), await source.values("t")]).toEqual([["t-0=1"], before]);
    await source.succeed(`${offers[0]} --yes`);
    expect(await source.values("t")).toBe("a");
  });

  test("a producer whose clock is an hour ahead, although its timestamps are in order", async () => {
    const { target, wait, write, backup, until, refusal } = await setUp();
    let time = "";
    for (let run = 0; run < 10; run++) {
      await write(`r${run}`, HOUR_MS);
      await backup();
      if (run === 7) time = await until();
      wait();
    }
    const offers = await refusal(target, `restore /b ${time}`);
    expect(offers.map((line) => line.split(" ").at(-1))).toEqual(["t-0=8", "t-0=9"]);
  });
});

describe("--until accepts", () => {
  test.each([-20_000, 20_000])("a producer whose clock is off by %i ms", async (errorMs) => {
    const { target, wait, write, backup, until } = await setUp();
    await write("a", errorMs);
    await backup();
    await write("c", errorMs + 100);
    await write("b", errorMs);
    wait(errorMs + 1000);
    const time = await until();
    wait(-errorMs);
    await write("junk", errorMs);
    await backup();
    await target.succeed(`restore /b ${time}`);
    expect(await target.values("t")).toBe("a c b");
  });

  test("false timestamps where the runs leave no doubt", async () => {
    const { target, wait, write, backup, until } = await setUp();
    await backup();
    await write("late", -HOUR_MS);
    await backup();
    const time = await until();
    wait();
    await write("junk", 0);
    await write("junk", HOUR_MS);
    await backup();
    await target.succeed(`restore /b ${time}`);
    expect(await target.values("t")).toBe("late");
  });

  test("a single run, long after the time", async () => {
    const { target, wait, write, backup, until } = await setUp();
    await write("a");
    const time = await until();
    await write("junk");
    wait(HOUR_MS);
    await backup();
    await target.succeed(`restore /b ${time}`);
    expect(await target.values("t")).toBe("a");
  });

  test("records that runs of other topics have left out", async () => {
    const { source, target, wait, write, backup, until } = await setUp();
    await source.succeed("topics create u --partitions 1");
    await backup();
    await write("a");
    const time = await until();
    wait();
    await source.write("u", "x");
    await source.succeed("backup /b --topic u");
    await write("junk");
    await backup();
    await target.succeed(`restore /b --topic t ${time}`);
    expect(await target.values("t")).toBe("a");
  });

  test("runs with wrong clocks", async () => {
    const { target, wait, write, backup, until } = await setUp();
    const backupWithError = async (errorMs: number) => {
      wait(errorMs);
      await backup();
      wait(-errorMs);
    };
    await write("a");
    await backupWithError(HOUR_MS);
    await write("b");
    const time = await until();
    await write("junk");
    await backupWithError(-HOUR_MS);
    await backup();
    await target.succeed(`restore /b ${time}`);
    expect(await target.values("t")).toBe("a b");
  });
});

test("a run of 0.12.0 has reached a topic's ends only if it was whole, and has moved one of them", () => {
  const run = new PastRun();
  const reached = (whole: boolean, copy: number) => {
    run.advance({ startedMs: 1, whole, offsets: [[copy, 0, "end", "", 5, ""]] });
    return run.reachedEndsOf({ number: 1 });
  };
  expect([reached(true, 1), reached(true, 2), reached(false, 1)]).toEqual([true, false, false]);
});

describe("--until-offset", () => {
  test("replaces a topic without a time, cuts inside a batch, and moves a group back to the cut", async () => {
    const { source, world, operator, write, backup } = await setUp("--partitions 2");
    await write("a b junk");
    await write("c", 0, 1);
    await source.commit("g", "t", 3);
    await backup();
    await write("junk", 0, 1);
    const command = "restore /b --topic t --yes";
    void source.begin(`${command} --until-offset t-0=2,t-1=1`);
    while (!("odradek.standby" in (await source.configs("t")))) await world.run({ forMs: 1 });
    operator.kill();
    expect((await source.odradek(`${command} --until-offset t-0=1,t-1=1`)).stderr).toContain("an unfinished restore");
    await source.succeed(command);
    expect([await source.values("t"), await source.values("t", 1)]).toEqual(["a b", "c"]);
    expect(await source.offsets("g")).toBe("t-0@2");
  });

  test("says what is wrong with its offsets", async () => {
    const { target, write, backup } = await setUp("--partitions 2");
    await write("a");
    await backup();
    for (const [options, message] of [
      ["5", "expected TOPIC-PARTITION=OFFSET"],
      ["t-0=1", "Give an offset for t-1 too"],
      ["t-0=2,t-1=0", "t-0 ends at offset 1"],
      ["t-0=1,t-1=0,t-2=0", "no partition t-2"],
      ["u-0=1 --topic t", "needs --topic u"],
      ["t-0=1 --whole-transactions", "Leave out either"],
    ])
      expect((await target.odradek(`restore /b --until-offset ${options}`)).stderr).toContain(message);
    expect(await target.topics()).toEqual([]);
  });

  test("needs consent to split a transaction, but not to end where a whole run ended", async () => {
    const { source, target, world, backup } = await setUp();
    for (const value of ["1", "2", "3"]) {
      await world.settle((await source.openTransaction("t", value)).commit());
      await world.run({ forMs: 100 });
      if (value !== "2") await backup();
    }
    await target.succeed("restore /b --until-offset t-0=2 --dry-run");
    expect((await target.odradek("restore /b --until-offset t-0=4")).stderr).toContain("may end within one");
    await target.succeed("restore /b --until-offset t-0=4 --no-whole-transactions");
    expect(await target.values("t")).toBe("1 2");
  });
});
