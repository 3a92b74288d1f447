// @tier release
import { createHash } from "node:crypto";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { firstFailure, type ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { checkOp, createOp, deleteOp, setDataOp } from "../../src/zookeeper/client/operations.ts";
import type { WatchEvent } from "../../src/zookeeper/client/watches.ts";
import { ErrorCode } from "../../src/zookeeper/protocol/errors.ts";
import { CreateFlag } from "../../src/zookeeper/protocol/op-codes.ts";
import { digestOf } from "../../src/zookeeper/tree/acl.ts";
import { normalizeResponse, fourLetterWord } from "../support/apache/apache-zookeeper.ts";
import { shortOrFull } from "../support/harness/iterations.ts";
import { hasKazoo, KAZOO_USER, runKazoo } from "../support/zookeeper/kazoo.ts";
import { connectClient, Load, syncedTree, valueOf, withClient } from "../support/zookeeper/zookeeper-clients.ts";
import {
  classPathOf,
  type EnsembleMember,
  type MemberKind,
  ZooKeeperEnsemble,
} from "../support/zookeeper/zookeeper-ensemble.ts";

/** Ensembles of our members and Apache's, each kind leading and following the other. */

/** The parent of the tests' ephemeral znodes. */
const SESSIONS = "/sessions";
const IDLE_SESSION_MS = 2000;
const APACHE = "apache-3.5.9";
const NEWER_APACHE = "apache-3.8.0";
const OURS = "odradek";

interface Composition {
  readonly name: string;
  /** Members 1 to 3 vote, and a fourth is an observer. Members 3 and 2 take turns as leader. */
  readonly kinds: readonly MemberKind[];
  /** Why a learner needs a snapshot: it lost its disk, or missed more transactions than the leader retains. */
  readonly absence: "wiped" | "long";
  /** Whether the ensemble commits new writes before an old leader returns with uncommitted proposals. */
  readonly meanwhile: "nothing" | "writes";
  /**
   * "brief" runs only the tests that depend on the version (proposals and failover). "long" adds those that
   * take half a minute.
   */
  readonly length: "brief" | "usual" | "long";
}

const COMPOSITIONS: readonly Composition[] = [
  {
    name: "one of Apache's 3.5.9 among two of ours, and an observer of Apache's",
    kinds: [OURS, APACHE, OURS, APACHE],
    absence: "wiped",
    meanwhile: "nothing",
    length: "long",
  },
  {
    name: "one of ours among two of Apache's 3.5.9, and an observer of ours",
    kinds: [APACHE, OURS, APACHE, OURS],
    absence: "long",
    meanwhile: "writes",
    length: "usual",
  },
  {
    name: "one of Apache's 3.8.0 among two of ours",
    kinds: [OURS, NEWER_APACHE, OURS],
    absence: "wiped",
    meanwhile: "nothing",
    length: "brief",
  },
];
/** The control: shows that an ensemble of only Apache's members passes the same tests. */
const CONTROL: Composition = {
  name: "Apache's 3.5.9 alone",
  kinds: [APACHE, APACHE, APACHE, APACHE],
  absence: "wiped",
  meanwhile: "nothing",
  length: "long",
};

async function isAble({ kinds }: Composition): Promise<boolean> {
  const classPaths = await Promise.all([...new Set(kinds)].map(classPathOf));
  return !classPaths.includes(undefined);
}

/** Checks a znode's data and returns the rest, so that failures do not print the bytes. */
async function seen(client: ZooKeeperClient, path: string): Promise<unknown> {
  const { data, stat } = await valueOf(client.getData(path));
  return { stat, data: data === null ? null : createHash("md5").update(data).digest("hex") };
}

/** Removes from a line of a tree dump the fields in which members may differ. */
function comparable(line: string): string {
  // Each member sets this znode's mtime itself.
  if (line.startsWith('{"path":"/zookeeper/config"')) return line.replace(/"mtime":\d+/, '"mtime":-');
  // If a session ends while 3.5.9 writes a snapshot, the parents of its znodes may miss the update
  // (ZOOKEEPER-3145).
  const ownNode = line.startsWith('{"path":"/t') && !line.includes(`${SESSIONS}"`);
  return ownNode ? line : line.replace(/"pzxid":\d+/, '"pzxid":-');
}

const wanted = shortOrFull(COMPOSITIONS.slice(0, 1), COMPOSITIONS);
const compositions: Composition[] = [];
for (const composition of [...wanted, ...(process.env["ODRADEK_TEST_CONTROL"] === "1" ? [CONTROL] : [])])
  if (await isAble(composition)) compositions.push(composition);

describe.each(compositions)("$name:", ({ kinds, absence, meanwhile, length }) => {
  const brief = length === "brief";
  let ensemble: ZooKeeperEnsemble;
  let names = 0;
  /** A path that no other test uses. */
  const fresh = (): string => `/t${(names += 1)}`;

  beforeAll(async () => {
    // Snapshot every few hundred transactions, so that a long absence requires a SNAP sync.
    ensemble = await ZooKeeperEnsemble.plan(kinds, { snapCount: 200 });
    await ensemble.start(2, 3);
    await ensemble.start();
  });

  afterAll(() => ensemble?.close());

  const only = (member: EnsembleMember): string => ensemble.connect(member.id);

  /** Connects one client to each running member, and to that member only. */
  async function withAll<T>(
    use: (clients: readonly ZooKeeperClient[]) => Promise<T>,
    options: Parameters<typeof connectClient>[1] = {},
  ): Promise<T> {
    const clients = await Promise.all(ensemble.members.map((member) => connectClient(only(member), options)));
    try {
      return await use(clients);
    } finally {
      await Promise.all(clients.map((client) => client.close()));
    }
  }

  async function expectEqualTrees(): Promise<string[]> {
    await ensemble.start();
    const trees = await Promise.all(
      ensemble.members.map(async (member) => (await syncedTree(only(member), KAZOO_USER)).map(comparable)),
    );
    for (const [index, tree] of trees.entries())
      expect(tree, `the tree of ${ensemble.members[index]?.name}, beside ${ensemble.members[0]?.name}'s`).toEqual(
        trees[0],
      );
    return trees[0] ?? [];
  }

  /**
   * Connects to `first`, with `second` as the fallback. The session id shows which member created the
   * session.
   */
  async function connectTo(first: EnsembleMember, second: EnsembleMember): Promise<ZooKeeperClient> {
    for (;;) {
      const client = await connectClient(ensemble.connect(first.id, second.id));
      if (Number(BigInt.asUintN(64, client.session?.id ?? 0n) >> 56n) === first.id) return client;
      await client.close();
    }
  }

  /**
   * Checks that despite the faults every acknowledged create exists once on every member, all trees are
   * identical, and no session expires.
   */
  async function expectNothingLost(
    disturb: (load: Load) => Promise<void>,
    addresses: readonly string[] = Array.from({ length: 3 }, () => ensemble.connect()),
  ): Promise<void> {
    const root = fresh();
    const clients = await Promise.all(addresses.map((address) => connectClient(address)));
    let expired = 0;
    for (const client of clients) client.listen({ expired: () => (expired += 1) });
    await valueOf((clients[0] as ZooKeeperClient).create(root, null));
    await Promise.all(clients.map((client) => valueOf(client.sync(root))));
    const load = new Load(clients, root);
    load.start(2);
    try {
      await load.waitForMore(50);
      await disturb(load);
      await load.waitForMore(50);
      await load.stop();
    } catch (error) {
      await Promise.all(clients.map((client) => client.abandon()));
      throw error;
    }
    await Promise.all(clients.map((client) => client.close()));
    expect(expired).toBe(0);
    const tree = await expectEqualTrees();
    const made = tree
      .filter((line) => line.startsWith(`{"path":"${root}/`))
      .map((line) => (JSON.parse(line) as { path: string }).path);
    expect(made).toEqual(load.acknowledged.toSorted());
  }

  test.runIf(length === "long" && kinds.includes(OURS))(
    "four-letter words match Apache's in the same role, except for numbers and file descriptor counts",
    async () => {
      const answers: Record<string, Record<string, Record<string, string[]>>> = {};
      for (const leading of [3, 2]) {
        await ensemble.moveLeaderTo(leading);
        await withAll(async (clients) => {
          for (const [index, client] of clients.entries()) {
            const path = `/words-${leading}-${index}`;
            await valueOf(client.create(path, null, { flags: CreateFlag.ephemeral }));
            await valueOf(client.getData(path, () => undefined));
          }
          await ensemble.settled();
          for (const member of ensemble.members) {
            const said: Record<string, string[]> = {};
            for (const word of [
              "ruok",
              "isro",
              "srvr",
              "stat",
              "cons",
              "conf",
              "dirs",
              "dump",
              "wchs",
              "wchc",
              "wchp",
              "mntr",
            ])
              said[word] = normalizeResponse(await fourLetterWord(member.port, word));
            const mode = await member.mode();
            answers[mode] = { ...answers[mode], [member.kind]: said };
          }
        });
      }
      for (const mode of ["leader", "follower"])
        expect(answers[mode]?.[OURS], `a ${mode}`).toEqual(answers[mode]?.[APACHE]);
    },
  );

  test.runIf(hasKazoo && !brief)("kazoo and its recipes work, with clients on any member", async () => {
    await ensemble.start();
    await runKazoo(ensemble.connect());
    await expectEqualTrees();
  });

  // Members 2 and 3 win the election when their predecessor stops, and cover both implementations.
  describe.each([2, 3])("while member %i leads", (leading) => {
    let leader: EnsembleMember;
    /** A member of the other implementation, if there is one. */
    let learner: EnsembleMember;
    let third: EnsembleMember;

    beforeEach(async () => {
      await ensemble.moveLeaderTo(leading);
      leader = ensemble.member(leading);
      const followers = [1, 2, 3].filter((id) => id !== leading).map((id) => ensemble.member(id));
      learner = followers.find((member) => member.kind !== leader.kind) ?? ensemble.member(1);
      third = followers.find((member) => member !== learner) ?? leader;
    });

    test("a write through any member is visible on all after a sync, and watches fire on all", async () => {
      const root = fresh();
      await withAll(
        async (clients) => {
          const [first] = clients as [ZooKeeperClient];
          for (const path of [root, `${root}/order`, `${root}${SESSIONS}`]) await valueOf(first.create(path, null));
          await Promise.all(clients.map((client) => valueOf(client.sync(root))));

          const fired: string[] = [];
          for (const [index, client] of clients.entries()) {
            expect(
              await client.exists(`${root}/0`, ({ type, path }) => fired.push(`${index} ${type} ${path}`)),
            ).toEqual({ ok: false, code: ErrorCode.noNode });
            await valueOf(client.getChildren(root, ({ type, path }) => fired.push(`${index} ${type} ${path}`)));
          }

          for (const [index, client] of clients.entries()) {
            const path = `${root}/${index}`;
            const bytes = Buffer.alloc(300_000 * (index + 1) - 400_000 * Math.floor(index / 3), index + 1);
            expect(await client.create(path, Buffer.from("first"))).toEqual({ ok: true, value: path });
            expect(await client.create(path, null)).toEqual({ ok: false, code: ErrorCode.nodeExists });
            expect(await client.setData(path, bytes, 0)).toMatchObject({
              ok: true,
              value: { version: 1, dataLength: bytes.length },
            });
            expect(await client.setData(path, null, 0)).toEqual({ ok: false, code: ErrorCode.badVersion });
            expect((await valueOf(client.getData(path))).data?.equals(bytes)).toBe(true);
            // Sequence numbers keep increasing, whichever member receives the create.
            expect(await client.create(`${root}/order/n-`, null, { flags: CreateFlag.persistentSequential })).toEqual({
              ok: true,
              value: `${root}/order/n-000000000${index}`,
            });
            expect(
              await client.create(`${path}/mine`, Buffer.from("m"), {
                acl: [{ perms: 31, id: { scheme: "auth", id: "" } }],
              }),
            ).toMatchObject({ ok: true });
            expect(
              await client.setACL(`${path}/mine`, [
                { perms: 1, id: { scheme: "world", id: "anyone" } },
                { perms: 31, id: { scheme: "digest", id: digestOf(`user${index}:secret`) } },
              ]),
            ).toMatchObject({ ok: true, value: { aversion: 1 } });
            expect(await client.create(`${path}/gone`, null)).toMatchObject({ ok: true });
            expect(await client.delete(`${path}/gone`, 7)).toEqual({ ok: false, code: ErrorCode.badVersion });
            expect(await client.delete(`${path}/gone`)).toEqual({ ok: true, value: undefined });
            const done = await valueOf(
              client.multi([
                createOp(`${path}/m`, Buffer.from("1")),
                createOp(`${path}/m/child`, null),
                setDataOp(`${path}/m`, Buffer.from("2"), 0),
                checkOp(`${path}/m`, 1),
                deleteOp(`${path}/m/child`),
              ]),
            );
            expect(firstFailure(done)).toBeUndefined();
            const failed = await valueOf(
              client.multi([createOp(`${path}/none`, null), setDataOp(`${root}/missing`, null), deleteOp(`${path}/m`)]),
            );
            expect(firstFailure(failed)).toEqual({ index: 1, code: ErrorCode.noNode });
            expect(
              await client.create(`${root}${SESSIONS}/${index}`, Buffer.from("e"), { flags: CreateFlag.ephemeral }),
            ).toMatchObject({ ok: true });
          }

          const lists = await Promise.all(
            clients.map(async (client) => {
              await valueOf(client.sync(root));
              return Promise.all(
                clients.map(async (_, index) => [
                  await seen(client, `${root}/${index}`),
                  await client.getACL(`${root}/${index}/mine`),
                  await client.getData(`${root}/${index}/m`),
                  await client.exists(`${root}${SESSIONS}/${index}`),
                ]),
              );
            }),
          );
          for (const list of lists) expect(list).toEqual(lists[0]);
          expect(lists[0]?.map(([, , , ephemeral]) => ephemeral)).toMatchObject(
            clients.map(({ session }) => ({ ok: true, value: { ephemeralOwner: session?.id } })),
          );
          expect(fired.toSorted()).toEqual(
            clients.flatMap((_, index) => [`${index} 1 ${root}/0`, `${index} 4 ${root}`]),
          );
          // A znode owned by one connection's user cannot be written from other connections.
          expect(await first.setData(`${root}/1/mine`, null)).toEqual({ ok: false, code: ErrorCode.noAuth });
        },
        { digest: { user: "user0", password: "secret" } },
      );
    });

    test("a session keeps its ephemerals and watches on the other implementation; the killed member rejoins by DIFF", async () => {
      const root = fresh();
      const moving = await connectTo(learner, third.kind === learner.kind ? leader : third);
      const events: string[] = [];
      const watch = ({ type, path }: WatchEvent): number => events.push(`${type} ${path.slice(root.length)}`);
      await withClient(only(leader), async (other) => {
        for (const name of ["", SESSIONS, "/data", "/children", "/deleted", "/untouched"])
          await valueOf(other.create(`${root}${name}`, null));
        await valueOf(moving.sync(root));
        await valueOf(moving.create(`${root}${SESSIONS}/e`, null, { flags: CreateFlag.ephemeral }));
        for (const name of ["/data", "/deleted", "/untouched"]) await valueOf(moving.getData(`${root}${name}`, watch));
        await moving.exists(`${root}/created`, watch);
        await valueOf(moving.getChildren(`${root}/children`, watch));

        const before = moving.session?.id;
        await learner.kill();
        await valueOf(other.setData(`${root}/data`, Buffer.from("1")));
        await valueOf(other.create(`${root}/created`, null));
        await valueOf(other.create(`${root}/children/x`, null));
        await valueOf(other.delete(`${root}/deleted`));
        await valueOf(moving.sync(root));
        expect(moving.session?.id).toBe(before);
        expect(events.splice(0).toSorted()).toEqual(["1 /created", "2 /deleted", "3 /data", "4 /children"]);

        // Fired watches are gone and new ones work. The watch that never fired has moved with the session.
        await valueOf(moving.getChildren(root, watch));
        await valueOf(other.setData(`${root}/data`, Buffer.from("2")));
        await valueOf(other.setData(`${root}/untouched`, Buffer.from("2")));
        await valueOf(other.create(`${root}/y`, null));
        await valueOf(moving.sync(root));
        expect(events.splice(0).toSorted()).toEqual(["3 /untouched", "4 "]);
        expect(await other.exists(`${root}${SESSIONS}/e`)).toMatchObject({
          ok: true,
          value: { ephemeralOwner: before },
        });

        await ensemble.start();
        expect(ensemble.synchronization(learner, leader)).toBe("DIFF");
        await moving.close();
        expect(await other.exists(`${root}${SESSIONS}/e`)).toEqual({ ok: false, code: ErrorCode.noNode });
      });
      await expectEqualTrees();
    });

    test.skipIf(brief)(
      "abandoned sessions expire on every member, and sessions that only ping stay alive",
      async () => {
        const root = fresh();
        await withAll(async (watchers) => {
          for (const path of [root, `${root}${SESSIONS}`])
            await valueOf((watchers[0] as ZooKeeperClient).create(path, null));
          const begin = async (name: string, sessionTimeoutMs: number): Promise<ZooKeeperClient[]> =>
            Promise.all(
              ensemble.members.map(async (member) => {
                const client = await connectClient(only(member), { sessionTimeoutMs });
                await valueOf(client.sync(root));
                await valueOf(
                  client.create(`${root}${SESSIONS}/${name}-${member.id}`, null, { flags: CreateFlag.ephemeral }),
                );
                return client;
              }),
            );
          const idle = await begin("idle", IDLE_SESSION_MS);
          const sessions = idle.map((client) => client.session?.id);
          const left = await begin("left", 1000);
          const events: string[] = [];
          for (const [index, watcher] of watchers.entries()) {
            await valueOf(watcher.sync(root));
            for (const { id } of ensemble.members)
              await valueOf(
                watcher.exists(`${root}${SESSIONS}/left-${id}`, ({ type, path }) =>
                  events.push(`${index} ${type} ${path}`),
                ),
              );
          }
          const since = performance.now();
          for (const client of left) await client.abandon();
          await ensemble.eventually(
            "everybody hears of every end",
            () => events.length === ensemble.members.length ** 2,
          );
          await ensemble.eventually(
            "the idle ones have been idle for longer than a session may",
            () => performance.now() - since > 1.5 * IDLE_SESSION_MS,
          );
          expect(events.toSorted()).toEqual(
            watchers.flatMap((_, index) =>
              ensemble.members.map(({ id }) => `${index} 2 ${root}${SESSIONS}/left-${id}`),
            ),
          );
          expect(idle.map((client) => client.session?.id)).toEqual(sessions);
          for (const watcher of watchers) {
            await valueOf(watcher.sync(root));
            expect((await valueOf(watcher.getChildren(`${root}${SESSIONS}`))).children.toSorted()).toEqual(
              ensemble.members.map(({ id }) => `idle-${id}`),
            );
          }
          await Promise.all(idle.map((client) => client.close()));
        });
      },
    );

    test.runIf(absence === "wiped" && !brief)("a learner that has lost its disk gets a snapshot", async () => {
      await learner.kill();
      learner.wipe();
      await withClient(only(leader), async (client) => valueOf(client.create(fresh(), Buffer.from("missed"))));
      await ensemble.start();
      expect(ensemble.synchronization(learner, leader)).toBe("SNAP");
      await expectEqualTrees();
    });

    test.runIf(absence === "long")("a learner that is far behind gets a snapshot", async () => {
      const path = fresh();
      await learner.kill();
      await withClient(only(leader), async (client) => {
        await valueOf(client.create(path, null));
        await Promise.all(Array.from({ length: 800 }, (_, n) => valueOf(client.setData(path, Buffer.alloc(4000, n)))));
      });
      await ensemble.start();
      expect(ensemble.synchronization(learner, leader)).toBe("SNAP");
      await expectEqualTrees();
    });

    test.skipIf(brief)(
      "a learner that has missed many small transactions gets them from its leader's log",
      async () => {
        const path = fresh();
        await withClient(only(leader), async (client) => {
          const write = (count: number): Promise<unknown> =>
            Promise.all(Array.from({ length: count }, (_, n) => valueOf(client.setData(path, Buffer.from(String(n))))));
          await valueOf(client.create(path, null));
          for (let n = 0; n < 3; n++) await valueOf(client.create(`${path}/large-${n}`, Buffer.alloc(900_000)));
          await write(250);
          await learner.kill();
          await write(600);
          await ensemble.start();
          expect(ensemble.synchronization(learner, leader)).toBe("DIFF");
          await expectEqualTrees();
          for (let n = 0; n < 3; n++) await valueOf(client.delete(`${path}/large-${n}`));
        });
      },
    );

    test("killing the leader under load loses no acknowledged write", async () => {
      await expectNothingLost(async (load) => {
        await leader.kill();
        await load.waitForMore(50);
        // A 3.8.0 learner may lose transactions that arrive while it synchronizes (ZOOKEEPER-4785).
        if (kinds.includes(NEWER_APACHE)) return;
        await ensemble.start();
      });
    });
  });

  test.skipIf(brief).each([2, 3])(
    "when leader %i is paused under load the others continue, and it rejoins as a follower",
    async (leading) => {
      await ensemble.moveLeaderTo(leading);
      const leader = ensemble.member(leading);
      const others = ensemble.connect(...ensemble.members.filter((member) => member !== leader).map(({ id }) => id));
      await expectNothingLost(
        async (load) => {
          leader.pause();
          await load.waitForMore(50);
          leader.resume();
          await ensemble.serving();
        },
        [others, others, ensemble.connect()],
      );
      expect(await leader.mode()).toBe("follower");
    },
  );

  test.skipIf(brief).each([2, 3])(
    `a proposal that only leader %i logged is discarded when it rejoins after ${meanwhile}`,
    async (leading) => {
      await ensemble.moveLeaderTo(leading);
      const leader = ensemble.member(leading);
      const root = fresh();
      const marker = `${root}/never-committed`;
      const client = await connectClient(only(leader));
      await valueOf(client.create(root, null));
      await ensemble.settled();
      const others = ensemble.members.filter((member) => member !== leader);
      for (const member of others) member.pause();
      const unanswered = Array.from({ length: 5 }, (_, n) => client.create(`${marker}-${n}`, Buffer.from("x")));
      await ensemble.eventually("the leader has logged them", () => leader.logs(`${marker}-4`));
      await leader.kill();
      // Kill them while they are paused, so that they never read the proposal from their sockets.
      for (const member of others) await member.kill();
      await client.abandon();
      expect(await Promise.all(unanswered)).toEqual(
        unanswered.map(() => ({ ok: false, code: ErrorCode.connectionLoss })),
      );

      await ensemble.start(...others.map(({ id }) => id));
      const successor = await ensemble.leader();
      if (meanwhile === "writes")
        await withClient(only(successor), async (other) => valueOf(other.create(`${root}/since`, null)));
      await ensemble.start();
      expect(ensemble.synchronization(leader, successor)).toBe(meanwhile === "writes" ? "SNAP" : "TRUNC");
      const tree = await expectEqualTrees();
      expect(tree.filter((line) => line.includes(marker))).toEqual([]);
      expect(leader.logs(marker)).toBe(meanwhile === "writes");
    },
  );

  test.runIf(length === "long")(
    "swapping each member's implementation and back, on the same directory and under load, loses nothing",
    { timeout: 120_000 },
    async () => {
      await ensemble.start();
      await expectNothingLost(async (load) => {
        for (const turn of [1, 2]) {
          for (const [index, member] of ensemble.members.entries()) {
            await member.stop();
            const first = kinds[index] ?? OURS;
            const other = first === OURS ? APACHE : OURS;
            member.switchTo(turn === 1 ? other : first);
            await ensemble.start();
            await load.waitForMore(50);
          }
        }
      });
    },
  );
});
