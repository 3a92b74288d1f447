// @tier release
import { expect, test } from "vitest";
import type { SimNode } from "../src/host/sim/node.ts";
import { must } from "../src/lib/assert.ts";
import { memberState } from "../src/zookeeper/client/four-letter-word.ts";
import { CreateFlag, ErrorCode } from "../src/zookeeper/client/vocabulary.ts";
import { OpCode } from "../src/zookeeper/protocol/op-codes.ts";
import * as records from "../src/zookeeper/protocol/records.ts";
import { Wire, type ConnectOptions, type Reply } from "./zookeeper/wire.ts";
import { CLIENT_PORT } from "./zookeeper/client-tap.ts";
import { EnsembleScenario } from "./zookeeper/scenario.ts";

const ENABLED = { settings: ["readonlymode.enabled=true"] };
/** Longer than it takes to miss the leader, plus the 2 s before the mode starts. */
const ISOLATED_MS = 6000;

/** Clients on the member's own machine, which a partition does not cut off. */
function clientsOn(s: EnsembleScenario, member: SimNode) {
  const open = (): Promise<Wire> => s.world.settle(Wire.open(member.host.net, member.name, CLIENT_PORT));
  let xid = 0;
  const call = async (wire: Wire, type: number, body?: Buffer): Promise<Reply> => {
    wire.request(++xid, type, body);
    await s.until("a response", () => wire.reply(xid) !== undefined);
    return must(wire.reply(xid), "response");
  };
  const connect = async (options: ConnectOptions = {}): Promise<Wire> => {
    const wire = await open();
    wire.connect({ readOnly: true, ...options });
    await s.until("a connect response", () => wire.connected !== undefined || wire.closed);
    return wire;
  };
  return {
    call,
    connect,
    resume: ({ connected }: Wire) => connect({ ...connected, readOnly: true }),
    get: (wire: Wire, path: string) => call(wire, OpCode.getData, records.readRequest.encode({ path, watch: true })),
    async word(word: string): Promise<string> {
      const wire = await open();
      wire.raw(word);
      await s.until("the end of the response", () => wire.closed);
      return wire.text;
    },
  };
}

async function isolate(s: EnsembleScenario, member: SimNode): Promise<void> {
  s.world.net.partition(
    [member],
    s.roles.filter((other) => other !== member),
  );
  await s.world.run({ forMs: ISOLATED_MS });
}

test.each([
  ["leader", 0],
  ["follower", 1],
] as const)("an isolated %s serves only reads, until the quorum returns", async (_role, index) => {
  await EnsembleScenario.play(async (s) => {
    const member = s.roles[index];
    const others = s.roles.filter((other) => other !== member);
    const clients = clientsOn(s, member);
    expect(await clients.word("isro")).toBe("rw");
    await isolate(s, member);
    const logged = s.logged(member);
    const writer = s.client(others);
    expect((await s.world.settle(writer.setData("/value", Buffer.from("new")))).ok).toBe(true);
    await s.world.settle(writer.close());

    expect(await clients.word("isro")).toBe("ro");
    expect(await clients.word("srvr")).toMatch(/^READ-ONLY mode;[^]*^Mode: read-only$/m);
    const state = memberState(member.host, { host: member.name, port: CLIENT_PORT }, 1000);
    expect(await s.world.settle(state)).toMatchObject({
      kind: "waiting",
      isReadOnly: true,
      problem: { kind: "peers-unreachable" },
    });
    for (const refused of [{ readOnly: false }, { readOnly: undefined }, { lastZxidSeen: 2 ** 40 }])
      expect((await clients.connect(refused)).bytes).toEqual([]);

    const wire = await clients.connect();
    expect(wire.connected?.readOnly).toBe(1);
    expect(String(records.getDataResponse.decode((await clients.get(wire, "/value")).body)?.data)).toBe("first");
    const { create, create2, createTTL, createContainer, setData, setACL, multi, reconfig, sync } = OpCode;
    for (const type of [
      create,
      create2,
      createTTL,
      createContainer,
      setData,
      setACL,
      multi,
      reconfig,
      sync,
      OpCode.delete,
    ])
      expect([type, (await clients.call(wire, type)).err]).toEqual([type, ErrorCode.notReadOnly]);
    expect(s.logged(member)).toBe(logged);

    s.world.net.heal();
    await s.until("the connection closes", () => wire.closed, 5000);
    expect(await s.finish()).toBe("new");
    expect(await clients.word("isro")).toBe("rw");
    expect((await clients.resume(wire)).connected).toMatchObject({ timeOut: 0, readOnly: 0 });
  }, ENABLED);
});

test("a read-only session can be resumed until it is closed or times out", async () => {
  await EnsembleScenario.play(async (s) => {
    const [, member] = s.roles;
    const clients = clientsOn(s, member);
    await isolate(s, member);
    const [first, idle] = [await clients.connect(), await clients.connect({ timeOut: 1000 })];
    const second = await clients.resume(first);
    expect(second.connected?.sessionId).toBe(first.connected?.sessionId);
    expect((await clients.call(second, OpCode.closeSession)).err).toBe(ErrorCode.ok);
    expect((await clients.resume(first)).connected?.timeOut).toBe(0);
    await s.world.run({ forMs: 2000 });
    expect((await clients.resume(idle)).connected?.timeOut).toBe(0);
    expect(await s.finish()).toBe("first");
  }, ENABLED);
});

test("a session of the ensemble reads during an outage, and keeps its ephemeral znode however long that lasts", async () => {
  await EnsembleScenario.play(async (s) => {
    const [leader, member, other] = s.roles;
    const clients = clientsOn(s, member);
    const before = await clients.connect({ timeOut: 4000 });
    const acl = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];
    const ephemeral = records.createRequest.encode({ path: "/mine", data: null, acl, flags: CreateFlag.ephemeral });
    expect((await clients.call(before, OpCode.create, ephemeral)).err).toBe(ErrorCode.ok);
    leader.kill();
    other.kill();
    await s.world.run({ forMs: 30_000 });
    const during = await clients.resume(before);
    expect(during.connected).toMatchObject({ sessionId: before.connected?.sessionId, readOnly: 1 });
    expect((await clients.get(during, "/mine")).err).toBe(ErrorCode.ok);
    s.restart(other);
    expect(await s.read("/value", [member])).toBe("first");
    const after = await clients.resume(before);
    expect(after.connected).toMatchObject({ sessionId: before.connected?.sessionId, readOnly: 0 });
    expect((await clients.get(after, "/mine")).err).toBe(ErrorCode.ok);
  }, ENABLED);
});

test("without the setting, an isolated member serves nobody", async () => {
  await EnsembleScenario.play(async (s) => {
    const [, member] = s.roles;
    await isolate(s, member);
    expect((await clientsOn(s, member).connect()).bytes).toEqual([]);
  });
});
