// @tier release
import { afterEach, beforeAll, describe, expect, test } from "vitest";
import { everyNth } from "../../../test/support/harness/iterations.ts";
import { counting } from "../../../test/support/requests/work-counter.ts";
import {
  multi,
  times,
  WORST_TREE,
  WORST_ZOOKEEPER_ROWS,
} from "../../../test/support/requests/worst-zookeeper-requests.ts";
import { memberConfig } from "../../../test/support/zookeeper/zookeeper-member.ts";
import { Wire } from "../../../sim/zookeeper/wire.ts";
import type { Host } from "../../host/host.ts";
import type { Connection } from "../../host/net.ts";
import { World } from "../../host/sim/world.ts";
import { must } from "../../lib/assert.ts";
import { Secret } from "../../lib/config/key.ts";
import { Handshake } from "../client/handshake.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { ZXID_ZERO } from "../protocol/ids.ts";
import { BYTES_BEFORE_LOGIN_MAX, CONNECT_BYTES_MAX, IDS_MAX, PATH_CHARS_MAX } from "../protocol/limits.ts";
import { AddWatchMode, OpCode, Xid } from "../protocol/op-codes.ts";
import * as records from "../protocol/records.ts";
import { FOUR_LETTER_WORDS } from "./four-letter-words.ts";
import { OWN_UNREAD_BYTES_MAX, TOTAL_UNREAD_BYTES_MAX } from "./output-budget.ts";
import { StandaloneMember } from "./standalone-member.ts";

const MIB = 1024 * 1024;
/** The most work of the member between two turns of its event loop. */
const TURN_WORK_MAX = 800_000;
const WORK_BEFORE_LOGIN_MAX = 1000;
/** An item of five bytes can cause a watch event of 33, and one of 16 a stat. */
const RESPONSE_BYTES_PER_REQUEST_BYTE = 7;
const LOG_LINES_MAX = 3;
const JAAS = 'Server { D required user_owner="secret" user_stranger="secret"; };';

const world = new World({
  seed: 1,
  eventsMax: 50_000_000,
  expected: () => false,
  net: { spikesPerMille: 0, resetsPerMillion: 0 },
});
const [server, clients] = [world.addNode("server"), world.addNode("clients")];
const sockets: Connection[] = [];
const wires: Wire[] = [];
const counter = { work: 0 };
const none = () => ({ work: 0, longestTurn: 0, reservedBytes: 0, unreadBytes: 0, logLines: 0 });
let cost = none();

/** The member's host, which reports what the member uses. */
function observed(host: Host): Host {
  const take = host.buffers.take.bind(host.buffers);
  host.buffers.take = (bytes) => {
    cost.reservedBytes += bytes;
    return take(bytes);
  };
  const note = (): void => void cost.logLines++;
  const log: Host["log"] = Object.assign(Object.create(host.log), {
    debug: () => {},
    info: () => {},
    warn: note,
    error: note,
    child: () => log,
  });
  const listen: Host["net"]["listen"] = (options, accept) =>
    host.net.listen(options, (socket) => {
      sockets.push(socket);
      accept(socket);
    });
  return { ...host, log, net: { listen, connect: (options) => host.net.connect(options) } };
}

const until = (holds: () => boolean): Promise<void> => world.run({ until: holds, withinMs: 20_000 });

async function measure(run: () => Promise<void>): Promise<typeof cost> {
  cost = none();
  counter.work = 0;
  await counting(counter, run, { scans: true });
  return { ...cost };
}

async function open(): Promise<Wire> {
  const wire = await world.settle(Wire.open(clients.host.net, "server", 2181));
  wires.push(wire);
  return wire;
}

async function connect(): Promise<Wire> {
  const wire = await open();
  wire.connect({ timeOut: 600_000 });
  await until(() => wire.frames.length > 0);
  return wire;
}

async function logIn(user: string, ids = IDS_MAX): Promise<Wire> {
  const wire = await connect();
  const handshake = new Handshake(clients.host, { user, password: new Secret("secret") }, "member");
  for (let step = handshake.receive(must(wire.frames.at(-1), "frame")); step.kind === "send";) {
    const count = wire.frames.length;
    wire.frame(step.frame);
    await until(() => wire.frames.length > count);
    step = handshake.receive(must(wire.frames.at(-1), "frame"));
  }
  // Its address and its SASL user are two.
  for (let id = 2; id < ids; id++)
    wire.request(
      Xid.auth,
      OpCode.auth,
      records.authPacket.encode({ type: 0, scheme: "digest", auth: Buffer.from(`${id}:x`) }),
    );
  expect(await ask(wire, OpCode.ping)).toBe(ErrorCode.ok);
  return wire;
}

let lastXid = 0;

async function ask(wire: Wire, type: number, body?: Buffer): Promise<number | "closed"> {
  const xid = ++lastXid;
  const isAnswered = (): boolean => wire.frames.at(-1)?.readInt32BE(0) === xid;
  wire.request(xid, type, body);
  await until(() => isAnswered() || wire.closed);
  return isAnswered() ? must(wire.frames.at(-1), "response").readInt32BE(12) : "closed";
}

const receivedBytes = (wire: Wire): number => wire.bytes.reduce((sum, { length }) => sum + length, 0);
const setData = (path: string, bytes: number): Buffer =>
  records.setDataRequest.encode({ path, data: Buffer.alloc(bytes), version: -1 });
const getData = (path: string): Buffer => records.readRequest.encode({ path, watch: false });
const watchSubtree = (path: string): Buffer =>
  records.addWatchRequest.encode({ path, mode: AddWatchMode.persistentRecursive });
const watchMissing = (existWatches: readonly string[]): Buffer =>
  records.setWatches.encode({ relativeZxid: ZXID_ZERO, dataWatches: [], existWatches, childWatches: [] });

/** A well-behaved client, which stays connected. Its recursive watch makes every write look for such watches. */
let bystander: Wire;

beforeAll(async () => {
  server.afterEvent.push(() => {
    cost.work += counter.work;
    cost.longestTurn = Math.max(cost.longestTurn, counter.work);
    const unread = sockets.reduce((sum, { closed, bufferedBytes }) => sum + (closed ? 0 : bufferedBytes), 0);
    cost.unreadBytes = Math.max(cost.unreadBytes, unread);
    counter.work = 0;
  });
  clients.afterEvent.push(() => (counter.work = 0));
  const file = server.host.disk.openSync("/jaas", "truncate");
  file.writeSync([Buffer.from(JAAS)], 0);
  file.closeSync();
  const config = memberConfig({
    dataDir: "/data",
    clientPort: 2181,
    preAllocSize: 64,
    snapCount: 100_000_000,
    maxClientCnxns: 0,
    maxSessionTimeout: 600_000,
    extendedTypesEnabled: "true",
    "znode.container.checkIntervalMs": 100_000_000,
    sessionRequireClientSASLAuth: "true",
    "java.security.auth.login.config": "/jaas",
    "4lw.commands.whitelist": "*",
  });
  await world.settle(StandaloneMember.start(observed(server.host), config));
  bystander = await logIn("owner", 2);
  wires.length = 0;
  for (const body of WORST_TREE) await ask(bystander, OpCode.multi, body);
  await ask(bystander, OpCode.addWatch, watchSubtree("/elsewhere"));
});

afterEach(async () => {
  for (const wire of wires.splice(0)) wire.destroy();
  await world.run({ forMs: 10 });
  sockets.length = 0;
  expect(await ask(bystander, OpCode.getData, getData("/p"))).toBe(ErrorCode.ok);
});

test("every operation has a row", () => {
  expect(Object.keys(WORST_ZOOKEEPER_ROWS).toSorted()).toEqual(Object.keys(OpCode).toSorted());
});

const cases = Object.entries(WORST_ZOOKEEPER_ROWS).flatMap(([name, row]) =>
  Object.entries(row).map(
    ([shape, worst]) => [`${name} with ${shape}`, OpCode[name as keyof typeof OpCode], worst] as const,
  ),
);

describe.each(everyNth(15, cases))("%s", (_name, type, worst) => {
  const { body, existingBytes = 0 } = worst;

  test.each([
    ["before the connect request", open, CONNECT_BYTES_MAX],
    ["before the login", connect, BYTES_BEFORE_LOGIN_MAX],
  ] as const)("%s", async (_when, begin, bytesMax) => {
    const wire = await begin();
    const used = await measure(async () => {
      for (let count = 0; count < (body.length < 20_000 ? 5 : 1); count++) wire.request(1, type, body);
      await until(() => wire.closed);
    });
    expect(used.work).toBeLessThan(WORK_BEFORE_LOGIN_MAX);
    expect(used.reservedBytes).toBeLessThanOrEqual(bytesMax);
    expect(used.logLines).toBeLessThanOrEqual(1);
    expect(receivedBytes(wire)).toBeLessThan(200);
  });

  test.each([
    ["denied", "stranger"],
    ["allowed", "owner"],
  ] as const)("%s", async (access, user) => {
    const wire = await logIn(user);
    const before = receivedBytes(wire);
    let result: unknown;
    const used = await measure(async () => void (result = await ask(wire, type, body)));
    expect(result).toBe(worst[access]);
    expect(used.longestTurn).toBeLessThan(TURN_WORK_MAX);
    expect(used.logLines).toBeLessThanOrEqual(LOG_LINES_MAX);
    expect(receivedBytes(wire) - before).toBeLessThan(
      200 + RESPONSE_BYTES_PER_REQUEST_BYTE * body.length + (result === ErrorCode.ok ? existingBytes : 0),
    );
  });

  test("pipelined behind a write, by a client that does not read", async () => {
    const wire = await logIn("owner");
    wire.pause();
    const used = await measure(async () => {
      wire.request(1, OpCode.setData, setData("/p", 0));
      for (let count = 0; count < Math.min(900, MIB / body.length); count++) wire.request(2, type, body);
      await world.run({ forMs: 500 });
    });
    expect(used.longestTurn).toBeLessThan(TURN_WORK_MAX);
    expect(used.unreadBytes).toBeLessThan(16 * MIB);
  });
});

test.each(everyNth(5, FOUR_LETTER_WORDS))(
  "the four-letter word %s takes short turns, and waits for its reader",
  async (word) => {
    const watcher = await logIn("owner", 2);
    const paths = times(50_000, (n) => `/${n}`.padEnd(n < 500 ? 16_000 : 8, "x"));
    for (const part of times(10, (at) => paths.filter((_, n) => n % 10 === at)))
      expect(await ask(watcher, OpCode.setWatches, watchMissing(part))).toBe(ErrorCode.ok);
    const wire = await open();
    wire.pause();
    const used = await measure(async () => {
      wire.raw(word === "stmk" ? "stmk12345678" : word);
      await world.run({ forMs: 200 });
      wire.resume();
      await until(() => wire.closed);
    });
    expect(used.longestTurn).toBeLessThan(20_000);
    expect(used.unreadBytes).toBeLessThan(5 * MIB);
    expect(receivedBytes(wire)).toBeGreaterThan(word === "wchc" || word === "wchp" ? 8_000_000 : 0);
  },
);

test("a client that pipelines large reads behind a write gets them all once it reads", async () => {
  const wire = await logIn("owner", 2);
  const before = wire.frames.length;
  wire.pause();
  const used = await measure(async () => {
    wire.request(1, OpCode.setData, setData("/p/wide", 1_000_000));
    for (let count = 0; count < 100; count++) wire.request(2, OpCode.getData, getData("/p/wide"));
    await world.run({ forMs: 200 });
    wire.resume();
    await until(() => wire.frames.length === before + 101);
  });
  expect(used.unreadBytes).toBeLessThan(16 * MIB);
});

test("clients that do not read are closed, the first one first, when their responses take too much memory", async () => {
  const readers: Wire[] = [];
  for (let count = 0; count < 450; count++) readers.push(await logIn("owner", 2));
  const used = await measure(async () => {
    for (const wire of readers) {
      wire.pause();
      for (let count = 0; count < 10; count++) wire.request(1, OpCode.getData, getData("/p/big"));
      await world.run({ forMs: 5 });
    }
  });
  expect(used.unreadBytes).toBeLessThan(TOTAL_UNREAD_BYTES_MAX + 2 * MIB);
  expect([sockets[0]?.closed, sockets.at(-1)?.closed]).toEqual([true, false]);
});

test("a watcher that does not read its events is closed", async () => {
  const [watcher, writer] = [await logIn("owner", 2), await logIn("owner", 2)];
  const path = "/watched".padEnd(16_000, "x");
  const acl = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];
  await ask(writer, OpCode.create, records.createRequest.encode({ path, data: null, acl, flags: 0 }));
  await ask(watcher, OpCode.addWatch, watchSubtree("/"));
  watcher.pause();
  const writes = multi(times(60, () => ({ type: OpCode.setData, record: { path, data: null, version: -1 } })));
  const used = await measure(async () => {
    for (let count = 0; count < 75; count++) await ask(writer, OpCode.multi, writes);
  });
  expect(used.unreadBytes).toBeLessThan(OWN_UNREAD_BYTES_MAX + MIB);
  expect(sockets.map(({ closed }) => closed)).toEqual([true, false]);
});

test("watches on missing znodes are limited, without harm to other clients, and are freed with their connection", async () => {
  const watch = (wire: Wire, name: string, chars = PATH_CHARS_MAX) =>
    ask(wire, OpCode.exists, records.readRequest.encode({ path: name.padEnd(chars, "x"), watch: true }));
  const fill = async (wire: Wire): Promise<number> => {
    let count = 0;
    while (count < 5000 && (await watch(wire, `/${count}`)) === ErrorCode.noNode) count++;
    return count;
  };
  const [greedy, other] = [await logIn("stranger", 2), await logIn("owner", 2)];
  const count = await fill(greedy);
  expect(Math.round((count * PATH_CHARS_MAX) / MIB)).toBe(63);
  expect([await watch(greedy, "/p", 0), await watch(other, "/missing")]).toEqual([ErrorCode.ok, ErrorCode.noNode]);
  expect(await ask(greedy, OpCode.setWatches, watchMissing(["/more".padEnd(PATH_CHARS_MAX, "x")]))).toBe("closed");
  expect(await fill(other)).toBe(count - 1);
});

test("a connect request with a wrong password does not disconnect the session's client", async () => {
  const wire = await open();
  wire.connect({ sessionId: must(bystander.connected, "session").sessionId });
  await until(() => wire.closed);
  expect([wire.connected?.timeOut, bystander.closed]).toEqual([0, false]);
});

test("trickling a connect request does not extend its timeout", async () => {
  const wire = await open();
  for (const byte of [0, 0, 0, 45, 0]) {
    wire.raw(Buffer.from([byte]));
    await world.run({ forMs: 3000 });
  }
  expect(wire.closed).toBe(true);
});

test("trickling a required login does not extend the session", async () => {
  const wire = await open();
  wire.connect({ timeOut: 6000 });
  await until(() => wire.connected !== undefined);
  const startMs = world.nowMs;
  wire.raw(Buffer.of(0, 0, 1, 0));
  while (!wire.closed) {
    wire.raw(Buffer.of(0));
    await world.run({ forMs: 500 });
  }
  expect(world.nowMs - startMs).toBeGreaterThan(5500);
  expect(world.nowMs - startMs).toBeLessThan(10_000);
});
