import * as fc from "fast-check";
import { expect, test } from "vitest";
import { RequestBudget, type RequestKind } from "./request-budget.ts";
import { RequestReader, type ReceivedRequest } from "./request-reader.ts";
import { World } from "./sim/world.ts";

const MIB = 1024 * 1024;

function lengthOf(bytes: number): Buffer {
  const length = Buffer.alloc(4);
  length.writeInt32BE(bytes);
  return length;
}

/** A budget of 16 MiB: 2 for control requests, 2 for ordinary writes, and 12 for large requests. */
function setUp() {
  const world = new World({ seed: 1 });
  const { host } = world.addNode("server");
  const budget = new RequestBudget(host, { bytesMax: 16 * MIB, stallMsMax: 30_000 });
  const connect = (kind: RequestKind = "write") => {
    const requests: ReceivedRequest[] = [];
    const stalls: string[] = [];
    const read = (): void => {
      for (let request = reader.next(); request !== undefined; request = reader.next()) requests.push(request);
    };
    const reader: RequestReader = new RequestReader(host, {
      budget,
      frameBytesMax: 16 * MIB,
      kindOf: () => kind,
      onReady: read,
      onStalled: (reason) => {
        stalls.push(reason);
        reader.close();
      },
    });
    const send = (bytes: Buffer): void => {
      const borrowed = Buffer.from(bytes);
      reader.push(borrowed);
      read();
      reader.keepInput();
      borrowed.fill(0xee);
    };
    const begin = (bytes: number): void => send(Buffer.concat([lengthOf(bytes), Buffer.alloc(4)]));
    const release = (): void => {
      for (const { lane, frame } of requests.splice(0)) reader.release(lane, frame.length);
    };
    return { reader, requests, stalls, send, begin, release };
  };
  const begun = (bytes: number, kind?: RequestKind): ReturnType<typeof connect> => {
    const client = connect(kind);
    client.begin(bytes);
    return client;
  };
  return { world, budget, connect, begun };
}

test("yields the same frames however the stream is chunked", async () => {
  const { connect } = setUp();
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 8 }),
      fc.array(fc.integer({ min: 1, max: 17 }), { minLength: 1 }),
      (payloads, cuts) => {
        const stream = Buffer.concat(payloads.flatMap((payload) => [lengthOf(payload.length), payload]));
        const { send, requests } = connect();
        for (let at = 0, index = 0; at < stream.length; index++)
          send(stream.subarray(at, (at += cuts[index % cuts.length] ?? 1)));
        expect(requests.map(({ frame }) => frame)).toEqual(payloads.map((payload) => Buffer.from(payload)));
      },
    ),
  );
});

test("a request that waits for memory keeps its bytes, and is read when the memory is released", async () => {
  const { world, budget, connect, begun } = setUp();
  const holder = begun(10 * MIB);
  const body = Buffer.alloc(3 * MIB, "waiting");
  const waiter = connect();
  waiter.send(Buffer.concat([lengthOf(body.length), body.subarray(0, 1000)]));
  waiter.send(body.subarray(1000));
  expect([waiter.reader.isBlocked, budget.usedBytes]).toEqual([true, 10 * MIB]);
  holder.reader.close();
  await world.run({ forMs: 1 });
  expect(waiter.requests[0]?.frame.equals(body)).toBe(true);
  waiter.release();
  expect([waiter.reader.isBlocked, budget.usedBytes]).toEqual([false, 0]);
});

test("a request as large as the whole budget is admitted, and others still have their shares", () => {
  const { begun } = setUp();
  const sizes = [[16 * MIB], [3 * MIB], [2 * MIB], [MIB], [2 * MIB, "control"], [MIB, "control"], [65_536]] as const;
  expect(sizes.map(([bytes, kind]) => !begun(bytes, kind).reader.isBlocked)).toEqual([
    true,
    false,
    true,
    false,
    true,
    false,
    true,
  ]);
});

test("ordinary writes use the large share only until a large request waits for it", async () => {
  const { world, budget, begun } = setUp();
  const writers = Array.from({ length: 20 }, () => begun(MIB));
  expect(budget.usedBytes).toBe(14 * MIB);
  const large = begun(12 * MIB);
  for (const writer of writers.slice(0, 12)) writer.reader.close();
  await world.run({ forMs: 1 });
  expect([large.reader.isBlocked, budget.usedBytes]).toEqual([false, 14 * MIB]);
});

test("a small request that waits proceeds once its own connection's earlier requests are done", async () => {
  const { world, connect, begun } = setUp();
  for (let count = 0; count < 20; count++) begun(MIB);
  const client = connect();
  const request = Buffer.concat([lengthOf(50_000), Buffer.alloc(50_000)]);
  client.send(Buffer.concat([request, request]));
  expect(client.requests).toHaveLength(1);
  client.release();
  await world.run({ forMs: 1 });
  expect(client.requests).toHaveLength(1);
});

test("a stalled request times out, whatever its size, and an idle connection does not", async () => {
  const { world, budget, connect, begun } = setUp();
  const [idle, inLength] = [connect(), connect()];
  inLength.send(Buffer.alloc(2));
  const stalled = [inLength, begun(100), begun(10 * MIB)];
  await world.run({ forMs: 29_000 });
  expect(stalled.flatMap(({ stalls }) => stalls)).toEqual([]);
  await world.run({ forMs: 4000 });
  expect(stalled.map(({ stalls }) => stalls)).toEqual(stalled.map(() => ["the client stopped sending it"]));
  expect([idle.stalls, budget.usedBytes]).toEqual([[], 0]);
});

test("a slow request is closed only when others wait for its memory, and a fast one not even then", async () => {
  const { world, begun } = setUp();
  const [slow, fast] = [begun(4 * MIB), begun(8 * MIB)];
  const sendFor = async (seconds: number, fastBytes: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      slow.send(Buffer.alloc(1));
      fast.send(Buffer.alloc(fastBytes));
      await world.run({ forMs: 1000 });
    }
  };
  await sendFor(60, 1);
  await sendFor(2, MIB);
  expect(slow.stalls).toEqual([]);
  const waiter = begun(4 * MIB);
  await sendFor(3, MIB);
  expect([slow.stalls, fast.stalls]).toEqual([[expect.stringContaining("too slowly")], []]);
  expect(waiter.reader.isBlocked).toBe(false);
});
