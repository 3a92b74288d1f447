// @tier gate
import { expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { queueOf } from "../../../test/support/simulated/queue-jobs.ts";
import { FOLLOW, standbySites, STATUS, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { alterScramUser } from "../../kafka/client/admin/scram-users.ts";
import { initProducerId } from "../../kafka/protocol/messages/init-producer-id.ts";
import { readConfig } from "../../kafka/znodes/operations.ts";
import { userEntity } from "../../kafka/znodes/users.ts";

const refusal = (text: string) => ({ code: "ERR_STANDBY", stderr: expect.stringContaining(text) });
const LOG = "0..6 0=a 1=b 4=c";

/** Topic t has an aborted and a committed transaction. Group g has read a part of it, and h all. */
async function following(sizes = {}) {
  const sites = await standbySites(sizes);
  const { source, world } = sites;
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "a b");
  for (const [value, end] of [
    ["aborted", "abort"],
    ["c", "commit"],
  ]) {
    const producer = await source.openTransaction("t", value);
    await world.settle(producer.flush());
    await world.settle(producer[end]());
  }
  await source.commit("g", "t", 1);
  await source.commit("h", "t", 6);
  return { ...sites, ...(await sites.follow()) };
}

test("a planned move copies the rest, keeps all offsets, and ends every follower", async () => {
  const { source, target, world, logOf, ended } = await following();
  expect(await logOf(target, "t")).toBe(LOG);
  expect((await target.succeed(`${TAKE_OVER} --dry-run`)).stderr).toContain("waits for it");
  expect((await target.succeed(`${TAKE_OVER} --dry-run --without-source`)).stderr).toContain("uses the cut of");
  await source.write("t", "d");
  expect((await target.succeed(TAKE_OVER)).stdout).toContain("Nothing was lost");
  await target.write("t", "e");
  expect(await world.settle(ended)).toMatchObject({ code: 0 });
  expect(await target.odradek(FOLLOW)).toMatchObject(refusal("has taken over"));
  expect(JSON.parse((await target.succeed(`${TAKE_OVER} --json`)).stdout)).toMatchObject({ changed: false });
  expect(await logOf(target, "t")).toBe("0..8 0=a 1=b 4=c 6=d 7=e");
  expect([await target.offsets("g"), await target.configs("t")]).toEqual(["t-0@1", {}]);
});

test.each(["", "--force", "--without-source --offset-gap 10"])(
  "a dry run with the options [%s] changes nothing, and prints the plan that the run prints",
  async (options) => {
    const { source, target, operator, takeOver, status } = await following();
    operator.kill();
    const planOf = ({ stderr }) =>
      stderr.split("\n").filter((line) => /take-over (waits|uses)|skips a margin/.test(line));
    const plan = planOf(await takeOver(`--dry-run ${options}`));
    expect(plan).toHaveLength(options === "--force" ? 2 : 1);
    expect([(await status()).state, await source.configs("t")]).toEqual(["following", {}]);
    await expect(target.write("t", "early")).rejects.toThrow("expected 44");
    expect(planOf(await takeOver(options))).toEqual(plan);
    expect(planOf(await takeOver(`--dry-run ${options}`))).toEqual([]);
  },
);

test("a planned move refuses while a transaction is open, and the standby goes on following", async () => {
  const { source, target, world, caughtUp } = await following();
  const producer = await source.openTransaction("t", "open");
  await world.settle(producer.flush());
  expect(await target.odradek(TAKE_OVER)).toMatchObject(refusal("open transactions"));
  await world.settle(producer.commit());
  await caughtUp();
  expect(await target.values("t")).toBe("a b c open");
});

test("after a disaster, no offset, epoch or producer ID is used again, and the lost records can be rescued", async () => {
  const { source, target, world, brokers, operator, logOf, caughtUp } = await following();
  const [queue, moved] = [source, target].map(({ admin }) => queueOf(world, admin, "q", "t"));
  await queue.startAt(1);
  await caughtUp();
  operator.kill();
  await source.write("t", "lost");
  brokers.kill(1);
  const sinceMs = world.nowMs;
  await target.succeed(TAKE_OVER);
  expect(world.nowMs - sinceMs).toBeLessThan(10_000);
  await target.write("t", "new");
  expect(await logOf(target, "t")).toBe("0..1000000007 0=a 1=b 4=c 1000000006=new");
  expect([await target.offsets("g"), await target.offsets("h")]).toEqual(["t-0@1", "t-0@6"]);
  expect(await moved.work()).toBe("b c new");
  expect((await target.records("t")).at(-1)?.leaderEpoch).toBeGreaterThanOrEqual(1000);
  const { producerId } = await brokers.send(2, initProducerId, 1, { transactionalId: null, transactionTimeoutMs: 1 });
  expect(producerId).toBeGreaterThan(2 ** 36);

  await brokers.start(1);
  expect((await target.succeed("standby rescue /s")).stdout).toContain("1 record of t");
  const line = await world.settle(operator.host.disk.readFile("/s/rescued/1-t.jsonl", 1000));
  expect(JSON.parse(line.toString())).toMatchObject({ offset: 6, value: "lost" });
});

test("a rescue names the records that the source has deleted meanwhile", async () => {
  const { source, target, operator } = await following();
  operator.kill();
  await source.write("t", "d e f");
  await target.succeed(`${TAKE_OVER} --without-source`);
  await source.succeed("topics trim t --before-offset 8");
  for (let run = 0; run < 2; run++)
    expect(await target.odradek("standby rescue /s")).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("1 record of t"),
      stderr: expect.stringContaining("Offsets 6 to 7 of t-0 never reached the standby"),
    });
});

test("a take-over that names only the source's brokers still copies the last passwords", async () => {
  const { source, target, world, operator } = await following();
  operator.kill();
  const set = [{ mechanism: "SCRAM-SHA-256", password: "new", iterations: 4096 }];
  await world.settle(alterScramUser(source.admin.client, "shop", { set }));
  await target.succeed(`${TAKE_OVER} --from-bootstrap kafka1:9092`);
  const credentialsAt = (site) => site.inZooKeeper(readConfig(userEntity("shop")));
  expect(await credentialsAt(target)).toEqual(await credentialsAt(source));
});

test("a take-over that is killed again and again ends in the same state", async () => {
  const { target, world, operator, logOf } = await following();
  const progress = { runs: 0, isDone: false };
  while (!progress.isDone) {
    operator.powerLoss();
    const killAt = world.events + shortOrFull(15, 2) * ++progress.runs;
    void target
      .begin(`${TAKE_OVER} --without-source --offset-gap 100`)
      .then(({ code }) => (progress.isDone = code === 0));
    await world.run({ until: () => progress.isDone || world.events >= killAt, withinMs: 600_000 });
  }
  expect(progress.runs).toBeGreaterThan(5);
  await target.write("t", "new");
  expect([await logOf(target, "t"), await target.offsets("h")]).toEqual(["0..107 0=a 1=b 4=c 106=new", "t-0@6"]);
});

test("without its directory, a standby takes over only with --force", async () => {
  const { target, operator, logOf } = await following();
  operator.kill();
  const command = TAKE_OVER.replace("/s", "/lost");
  expect(await target.odradek(FOLLOW.replace("/s", "/lost"))).toMatchObject(refusal("another directory"));
  expect(await target.odradek(`${command} --force`)).toMatchObject(refusal("add --force --without-source"));
  expect(JSON.parse((await target.odradek(`${command} --force --dry-run --json`)).stdout)).toMatchObject({
    ok: false,
    refusal: expect.stringContaining("add --force --without-source"),
  });
  expect((await target.succeed(`${command} --force --without-source --offset-gap 10`)).stdout).toContain(
    "may be split",
  );
  await target.write("t", "new");
  expect(await logOf(target, "t")).toBe("0..17 0=a 1=b 4=c 16=new");
});

test.each(shortOrFull(["standby-pending.json"], ["standby-pending.json", "standby-applied.json", "backup.json"]))(
  "a damaged %s shows in the status, and does not prevent a forced take-over",
  async (name) => {
    const { target, put, operator, logOf } = await following();
    operator.kill();
    put(`/s/${name}`, "{");
    expect(await target.odradek(STATUS)).toMatchObject({ code: 1, stdout: expect.stringContaining("cannot use") });
    expect(await target.odradek(TAKE_OVER)).toMatchObject(refusal("add --force"));
    await target.succeed(`${TAKE_OVER} --force --without-source --offset-gap 10`);
    expect(await logOf(target, "t")).toBe("0..16 0=a 1=b 4=c");
  },
);

test("a follower replaces damaged cuts", async () => {
  const { put, operator, follow, status } = await following();
  operator.kill();
  for (const name of ["standby-pending.json", "standby-applied.json"]) put(`/s/${name}`, "{");
  await follow();
  expect(await status()).toMatchObject({ ok: true });
});
