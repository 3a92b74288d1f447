import { describe, expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import { sleep } from "../../host/wait.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { readMemberConfig } from "../../zookeeper/config/member-config.ts";
import { QuorumMember } from "../../zookeeper/server/quorum-member.ts";
import { withToolSession } from "./tool-session.ts";

const IDS = [1, 2, 3];
const CONNECT = IDS.map((id) => `m${id}:2181`).join(",");
const ZOO_CFG =
  "dataDir=/zk\nclientPort=2181\ntickTime=2000\ninitLimit=10\nsyncLimit=5\npreAllocSize=64\n" +
  IDS.map((id) => `server.${id}=m${id}:2888:3888`).join("\n");

async function ensemble(seed: number) {
  const world = new World({ seed, expected: () => false });
  const members = IDS.map((id) => world.addNode(`m${id}`));
  const { host } = world.addNode("tool");
  for (const [index, member] of members.entries()) {
    const main = parseProperties(ZOO_CFG, "zoo.cfg");
    const { config } = readMemberConfig({ main, origin: "zoo.cfg", myId: String(IDS[index]), dynamic: undefined });
    await world.settle(QuorumMember.start(member.host, config));
  }
  await world.run({ forMs: 5000 });
  const run = (work, waitMs?: number) => world.settle(withToolSession(host, { connect: CONNECT, waitMs }, work));
  return { world, members, host, run };
}

const write = (client) => client.create("/a", null);
const WRITTEN = { ok: true, value: "/a" };

// The seed decides the order in which the members are tried. One of them is the leader.
describe.each([1, 2, 3, 4, 5])("with seed %i", (seed) => {
  test.each(IDS.flatMap((id) => ["pause", "kill"].map((fault) => [fault, id])))(
    "works right after a %s of member %i",
    async (fault, id) => {
      const { members, run } = await ensemble(seed);
      members[id - 1][fault]();
      expect(await run((client) => client.getChildren("/"))).toMatchObject({ ok: true });
    },
  );

  test.each(IDS)("goes on if member %i hangs during the work", async (id) => {
    const { members, run } = await ensemble(seed);
    const outcome = await run(async (client) => {
      await client.connect();
      members[id - 1].pause();
      return client.sync("/");
    });
    expect(outcome.ok).toBe(true);
  });

  test("a member that hangs does not use up a short wait", async () => {
    const { world, members, run } = await ensemble(seed);
    members[0].pause();
    await world.run({ forMs: 30_000 });
    for (let count = 0; count < 5; count++)
      expect(await run((client) => client.exists("/"), 3000)).toMatchObject({ ok: true });
  });
});

test("waits for slow disks, however long the whole work takes", async () => {
  const { world, members, run } = await ensemble(1);
  for (const { disk } of members) disk.options.syncMs = [3000, 3000];
  const startMs = world.nowMs;
  await run(async (client) => {
    for (let index = 0; index < 10; index++) expect((await client.create(`/${index}`, null)).ok).toBe(true);
  });
  expect(world.nowMs - startMs).toBeGreaterThan(30_000);
});

test("waits for a session that takes long, if there is no other member to try", async () => {
  const { world, members, host, run } = await ensemble(1);
  // The first write creates the log, which takes several syncs.
  await run(write);
  for (const { disk } of members) disk.options.syncMs = [7000, 7000];
  const reading = withToolSession(host, { connect: "m1:2181" }, (client) => client.getChildren("/"));
  expect(await world.settle(reading)).toMatchObject({ ok: true });
});

test("the tool's own pause is no silence", async () => {
  const { host, run } = await ensemble(1);
  const outcome = await run(async (client) => {
    await client.connect();
    await sleep(host.timers, 30_000);
    return write(client);
  });
  expect(outcome).toEqual(WRITTEN);
});

test("gives up if the quorum is lost during the work", async () => {
  const { members, run } = await ensemble(1);
  const working = run(async (client) => {
    await client.connect();
    for (const member of members.slice(1)) member.kill();
    return write(client);
  });
  await expect(working).rejects.toMatchObject({
    code: "ERR_UNREACHABLE",
    message: expect.stringMatching(/within 18 s \(m1:2181: .*no quorum.*m2:2181: .*refused/),
  });
});
