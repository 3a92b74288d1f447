import { expect, test } from "vitest";
import { shortOrFull } from "../test/support/harness/iterations.ts";
import { must } from "../src/lib/assert.ts";
import type { Host } from "../src/host/host.ts";
import type { Connection } from "../src/host/net.ts";
import type { SimNode } from "../src/host/sim/node.ts";
import { CreateFlag, ErrorCode } from "../src/zookeeper/client/vocabulary.ts";
import { juteLimits } from "../src/zookeeper/jute/limits.ts";
import { makeZxid } from "../src/zookeeper/protocol/ids.ts";
import { Connections } from "../src/zookeeper/quorum/election/connections.ts";
import {
  decodeNotification,
  encodeNotification,
  type PeerState,
  type Vote,
} from "../src/zookeeper/quorum/election/notification.ts";
import {
  encodeLeaderPacket,
  encodeLearnerPacket,
  PacketStream,
  type LeaderPacket,
  type LearnerPacket,
} from "../src/zookeeper/quorum/zab/packets.ts";
import { EnsembleScenario } from "./zookeeper/scenario.ts";

/** Published incidents of Apache ZooKeeper, each with its ticket. */

const SLOW: [number, number] = [3000, 3000];
const NEW = Buffer.from("new");
const LIMITS = juteLimits(0xfffff, 0xfffff);

/** Isolates the leader, and has it log a proposal that no other member receives. */
async function logOnLeaderOnly(s: EnsembleScenario): Promise<void> {
  const [leader, one, other] = s.roles;
  const client = s.client([leader]);
  await s.connected(client);
  const before = s.logged(leader);
  s.world.net.partition([leader], [one, other]);
  let answered = false;
  void client.setData("/value", Buffer.from("alone")).then((outcome) => (answered = outcome.ok));
  await s.until("the leader has logged it", () => s.logged(leader) > before);
  expect([s.logged(leader) > s.logged(one), answered]).toEqual([true, false]);
  await s.world.settle(client.abandon());
}

for (const written of shortOrFull([false], [true, false])) {
  /**
   * ZOOKEEPER-1154: an isolated leader logs a proposal, the others elect a new leader, and the old one rejoins. The
   * proposal must be truncated, even if the new epoch has no transactions yet.
   */
  test(`a proposal that only the old leader logged is discarded if the new one has ${written ? "written" : "not written"}`, async () => {
    await EnsembleScenario.play(async (s) => {
      const [leader, one, other] = s.roles;
      await logOnLeaderOnly(s);
      await s.until("another leads", () => s.roles[0] !== leader);
      await s.until("it has a quorum", () =>
        s.syncs.some(
          ({ leader: by, learner }) => [s.idOf(one), s.idOf(other)].includes(by) && learner !== s.idOf(leader),
        ),
      );
      if (written) {
        const client = s.client([one, other]);
        expect((await s.world.settle(client.setData("/value", NEW))).ok).toBe(true);
        await s.world.settle(client.abandon());
      } else await s.world.run({ forMs: 500 });
      s.syncs.length = 0;
      s.world.net.heal();
      await s.until("it is synchronized", () => s.syncs.some(({ learner }) => learner === s.idOf(leader)));
      // TRUNC, or SNAP if the new leader's commit log does not go back far enough.
      expect(s.syncs.filter(({ learner, kind }) => learner === s.idOf(leader) && kind === "diff")).toEqual([]);
      expect(await s.finish()).toBe(written ? "new" : "first");
    });
  });
}

/**
 * ZOOKEEPER-335: an isolated leader logs a proposal, all members crash, and the old leader is elected again. The
 * proposal is now committed, and must reach every member.
 */
test("a proposal that only the old leader logged is committed when it is part of the next quorum", async () => {
  await EnsembleScenario.play(async (s) => {
    const [leader, one, other] = s.roles;
    await logOnLeaderOnly(s);
    for (const member of [leader, one, other]) member.kill();
    s.world.net.heal();
    s.restart(leader);
    s.restart(one);
    expect(await s.read("/value", [one])).toBe("alone");
    expect(s.roles[0]).toBe(leader);
    leader.kill();
    s.restart(other);
    expect(await s.read("/value", [other])).toBe("alone");
    expect(await s.finish()).toBe("alone");
  });
});

/**
 * ZOOKEEPER-417: a write is delayed between a follower and the leader, while its session moves to another member and
 * writes again. The late write must not be applied.
 */
test("a delayed request is not applied after its session has moved to another member", async () => {
  await EnsembleScenario.play(async (s) => {
    const [leader, left, joined] = s.roles;
    const before = s.client([left]);
    const session = await s.connected(before);
    s.world.net.clog(left, leader, 1500);
    void before.setData("/value", Buffer.from("stray"));
    await s.world.run({ forMs: 100 });
    await s.world.settle(before.abandon());
    const after = s.client([joined], { session });
    expect((await s.connected(after)).id).toBe(session.id);
    // Xids continue across connections, so the write below must not have the delayed write's xid.
    expect((await s.world.settle(after.getData("/value"))).ok).toBe(true);
    expect((await s.world.settle(after.setData("/value", NEW))).ok).toBe(true);
    await s.world.run({ forMs: 3000 });
    await s.world.settle(after.abandon());
    expect(await s.finish()).toBe("new");
  });
});

/**
 * ZOOKEEPER-1208: a create reaches the leader while the session's expiry is proposed but uncommitted. If it were
 * accepted, its ephemeral node would never be removed.
 */
test("a request is rejected if it arrives between its session's expiry and the commit of that expiry", async () => {
  await EnsembleScenario.play(async (s) => {
    const [leader, near, other] = s.roles;
    const client = s.client([near], { sessionTimeoutMs: 1000 });
    let expired = 0;
    client.listen({ expired: () => (expired += 1) });
    const { id } = await s.connected(client);
    // The clogged link outlasts the session timeout, and slow disks delay the expiry's commit until it clears.
    for (const member of [leader, other]) member.disk.options.syncMs = SLOW;
    s.world.net.clog(near, leader, 1800);
    const made = client.create("/mine", null, { flags: CreateFlag.ephemeral });
    await s.until("the session is over", () => expired === 1);
    expect(await s.world.settle(made)).toEqual({ ok: false, code: ErrorCode.sessionExpired });
    expect(client.session?.id).not.toBe(id);
    await s.world.settle(client.close());
    expect(await s.finish()).toBe("first");
    expect(await s.read("/mine")).toBeUndefined();
  });
});

/** The leader's fsync is slow and one follower is cut off. The write must wait for the leader's own fsync. */
test("a leader does not count its own acknowledgement before its fsync", async () => {
  await EnsembleScenario.play(async (s) => {
    const [leader, one, other] = s.roles;
    const client = s.client([leader]);
    await s.connected(client);
    leader.disk.options.syncMs = SLOW;
    s.world.net.partition([other], [leader, one]);
    let answered = false;
    const begunMs = s.world.nowMs;
    const written = client.setData("/value", NEW).then((outcome) => (answered = outcome.ok));
    await s.world.run({ forMs: 1500 });
    expect([s.logged(one) > s.logged(other), answered]).toEqual([true, false]);
    expect(await s.world.settle(written)).toBe(true);
    expect(s.world.nowMs - begunMs).toBeGreaterThan(2900);
    await s.world.settle(client.abandon());
    expect(await s.finish()).toBe("new");
  });
});

/** A scripted election peer that stands in for a member. */
function electionPeer(
  host: Host,
  node: SimNode,
  id: number,
  s: EnsembleScenario,
  respond: (incoming: Vote) => readonly [PeerState, Vote],
): Connections {
  const connections: Connections = new Connections({
    host,
    id,
    address: { host: node.name, port: 3888 },
    listenHost: undefined,
    addressOf: (member) => ({ host: s.member(member).name, port: 3888 }),
    connectTimeoutMs: 1000,
    handshakeTimeoutMs: 1000,
    bindTries: 1,
    onMessage: (from, message) => {
      const { state, vote, config = "" } = must(decodeNotification(message), "notification");
      if (state === "looking") connections.send(from, encodeNotification(...respond(vote), Buffer.from(config)));
    },
  });
  return connections;
}

/** Decodes the packets of a quorum connection. */
function readPackets<P extends LeaderPacket | LearnerPacket>(
  connection: Connection,
  packets: PacketStream<P>,
  received: (packet: P) => void,
  closed: () => void = () => undefined,
): void {
  connection.start({
    data: (chunk) => {
      packets.push(Buffer.from(chunk));
      for (let packet = packets.next(); packet !== undefined; packet = packets.next()) received(packet);
    },
    close: closed,
  });
}

/** Kills members and starts empty processes on their nodes, for scripted peers to use. */
function replaceWithScripts(s: EnsembleScenario, ids: readonly number[]): void {
  for (const member of ids.map((id) => s.member(id))) {
    member.kill();
    member.start();
  }
}

/**
 * A scripted leader offers epoch 9, and then epoch 7. Having accepted 9, the member must not acknowledge 7 (Zab's
 * discovery phase; Learner.registerWithLeader).
 */
test("a member refuses a leader whose epoch is below its accepted epoch, and backs off between attempts", async () => {
  await EnsembleScenario.play(async (s) => {
    replaceWithScripts(s, [2, 3]);
    const accepted: number[] = [];
    const acknowledged: number[] = [];
    let refused = 0;
    await s.world.settle(
      s.member(3).host.net.listen({ host: undefined, port: 2888 }, (connection) => {
        const epoch = accepted.length === 0 ? 9 : 7;
        readPackets(
          connection,
          PacketStream.ofLearner(LIMITS),
          (packet) => {
            if (packet.kind === "info") {
              accepted.push(packet.acceptedEpoch);
              for (const chunk of encodeLeaderPacket({ kind: "leaderInfo", epoch })) connection.write(chunk);
            } else if (packet.kind === "ackEpoch") {
              acknowledged.push(epoch);
              connection.destroy();
            }
          },
          () => (refused += 1),
        );
      }),
    );
    for (const [id, state] of [
      [2, "following"],
      [3, "leading"],
    ] as const) {
      const vote = (incoming: Vote): Vote => ({ ...incoming, leader: 3, peerEpoch: 6, round: 1 });
      await s.world.settle(
        electionPeer(s.member(id).host, s.member(id), id, s, (incoming) => [state, vote(incoming)]).listen(),
      );
    }
    await s.until("it has come back three times", () => accepted.length >= 4);
    expect(accepted.slice(1, 4)).toEqual([9, 9, 9]);
    expect(acknowledged).toEqual([9]);
    expect(refused).toBeGreaterThanOrEqual(2);
    await s.world.run({ forMs: 10_000 });
    expect(accepted.length).toBeLessThan(25);
    // Without member 1, the other two would start an epoch below the one that it has accepted.
    for (const id of [2, 3]) s.member(id).kill();
    s.restart(s.member(2));
    expect(await s.read("/value", [s.member(1)])).toBe("first");
    expect(await s.finish()).toBe("first");
  });
});

/**
 * A scripted follower reports a later epoch and zxid than the leader has. The leader must abort instead of
 * synchronizing it (Zab's discovery phase; Leader.waitForEpochAck).
 */
test("a leader does not truncate a follower whose history is ahead of its own", async () => {
  await EnsembleScenario.play(async (s) => {
    replaceWithScripts(s, [1, 2]);
    s.member(3).kill();
    s.restart(s.member(3));
    const { host } = s.member(1);
    await s.world.settle(
      electionPeer(host, s.member(1), 1, s, (incoming) => ["looking", { ...incoming, leader: 3 }]).listen(),
    );
    const received: string[] = [];
    const visit = async (): Promise<void> => {
      for (;;) {
        const connection = await host.net
          .connect({ host: s.member(3).name, port: 2888, timeoutMs: 1000 })
          .catch(() => undefined);
        if (connection === undefined) {
          await new Promise<void>((resolve) => void host.timers.after(50, resolve));
          continue;
        }
        const send = (packet: LearnerPacket): void => {
          for (const chunk of encodeLearnerPacket(packet)) connection.write(chunk);
        };
        send({ kind: "info", observer: false, acceptedEpoch: 7, serverId: 1, configVersion: 0 });
        return new Promise((resolve) => {
          readPackets(
            connection,
            PacketStream.ofLeader(LIMITS),
            (packet) => {
              received.push(packet.kind);
              if (packet.kind === "leaderInfo") send({ kind: "ackEpoch", lastZxid: makeZxid(7, 5), currentEpoch: 7 });
              else connection.destroy();
            },
            resolve,
          );
        });
      }
    };
    await s.world.settle(visit());
    expect(received).toEqual(["leaderInfo"]);
    for (const id of [1, 2]) s.member(id).kill();
    expect(await s.finish()).toBe("first");
  });
});
