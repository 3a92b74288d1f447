// @tier release
import { expect, test } from "vitest";
import { Wire } from "../../../sim/zookeeper/wire.ts";
import { multi, times } from "../../../test/support/requests/worst-zookeeper-requests.ts";
import { memberConfig } from "../../../test/support/zookeeper/zookeeper-member.ts";
import { World } from "../../host/sim/world.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { OpCode } from "../protocol/op-codes.ts";
import * as records from "../protocol/records.ts";
import { OPEN_ACL } from "../tree/acl.ts";
import { StandaloneMember } from "./standalone-member.ts";

const { ok, badArguments, authFailed, noNode } = ErrorCode;
const aclOf = (name, chars) => [
  ...OPEN_ACL,
  ...times(10, (index) => ({ perms: 1, id: { scheme: "digest", id: `${name}-${index}:x`.padEnd(chars, "x") } })),
];

/** Starts a member whose pool has about 1 MB, and returns a function that connects a client. */
async function start() {
  const world = new World({ seed: 1, eventsMax: 5_000_000, net: { spikesPerMille: 0, resetsPerMillion: 0 } });
  const host = { ...world.addNode("server").host, memory: { bytes: 2 ** 30, heapBytes: 2_000_000 } };
  const { net } = world.addNode("client").host;
  await world.settle(
    StandaloneMember.start(host, memberConfig({ dataDir: "/data", clientPort: 2181, preAllocSize: 64 })),
  );
  return async () => {
    const wire = await world.settle(Wire.open(net, "server", 2181));
    const received = (count) => world.run({ until: () => wire.frames.length > count, withinMs: 5000 });
    wire.connect({ timeOut: 30_000 });
    await received(0);
    const ask = async (type, body) => {
      wire.request(wire.frames.length, type, body);
      await received(wire.frames.length);
      return wire.frames.at(-1).readInt32BE(12);
    };
    return {
      ask,
      create: (path, bytes = 0, acl = OPEN_ACL) =>
        ask(OpCode.create, records.createRequest.encode({ path, data: Buffer.alloc(bytes), acl, flags: 0 })),
      setData: (path, bytes) =>
        ask(OpCode.setData, records.setDataRequest.encode({ path, data: Buffer.alloc(bytes), version: -1 })),
      setAcl: (path, acl) => ask(OpCode.setACL, records.setACLRequest.encode({ path, acl, version: -1 })),
      logIn: (user) =>
        ask(OpCode.auth, records.authPacket.encode({ type: 0, scheme: "digest", auth: Buffer.from(`${user}:x`) })),
    };
  };
}

/** Returns the first error. */
async function repeat(roundsMax, send) {
  let error = ok;
  for (let round = 0; round < roundsMax && error === ok; round++) error = await send(round);
  return error;
}

const fillPool = (client) => repeat(200, (round) => client.create(`/fill${round}`, 10_000));

test("the ACL of a new znode is charged, also in a multi", async () => {
  const connect = await start();
  const client = await connect();
  expect(await repeat(30, (round) => client.create(`/${round}`, 0, aclOf(round, 4000)))).toBe(badArguments);
  const record = { path: "/multi", data: null, acl: aclOf("multi", 4000), flags: 0 };
  await client.ask(OpCode.multi, multi([{ type: OpCode.create, record }]));
  expect(await client.setData("/multi", 0)).toBe(noNode);
});

test("longer ids in an ACL are charged, but not an ACL that is known or replaces one of its size", async () => {
  const connect = await start();
  const client = await connect();
  await repeat(30, (round) => client.create(`/${round}`, 0, aclOf("short", 0)));
  expect(await repeat(30, (round) => client.setAcl(`/${round}`, aclOf(round, 4000)))).toBe(badArguments);
  expect([await client.setAcl("/29", aclOf(0, 4000)), await client.setAcl("/1", aclOf("new", 4000))]).toEqual([ok, ok]);
});

test("data may grow in small steps in a full pool, but not without end", async () => {
  const connect = await start();
  const client = await connect();
  await repeat(100, (round) => client.create(`/${round}`));
  await fillPool(client);
  const grow = (round) => client.setData(`/${round % 100}`, 64 * Math.floor(1 + round / 100));
  expect(await repeat(1000, grow)).toBe(ok);
  expect(await repeat(2000, (round) => grow(1000 + round))).toBe(badArguments);
  expect(await client.setData("/0", 640)).toBe(ok);
});

test("long identities are charged until their connection closes, and ordinary logins always work", async () => {
  const connect = await start();
  const [ordinary, greedy, next] = [await connect(), await connect(), await connect()];
  await fillPool(ordinary);
  expect(await repeat(60, (round) => greedy.logIn(`${round}`.padEnd(8000, "x")))).toBe(authFailed);
  expect(await repeat(10, (round) => next.logIn(`${round}`.padEnd(8000, "x")))).toBe(ok);
  expect(await ordinary.logIn("user")).toBe(ok);
});
