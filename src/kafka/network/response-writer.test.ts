import { expect, test, vi } from "vitest";
import type { FileRange } from "../../host/file-range.ts";
import type { Connection } from "../../host/net.ts";
import { World } from "../../host/sim/world.ts";
import { must } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { ResponseWriter } from "./response-writer.ts";

const CONTENT = Buffer.from(Array.from({ length: 200_000 }, (_, index) => index % 251));

async function connected(seed = 1) {
  const world = new World({ seed, net: { windowBytes: 20_000, splitsPerMille: 300 } });
  const { host } = world.addNode("broker");
  let accepted: Connection | undefined;
  await world.settle(host.net.listen({ port: 1 }, (connection) => (accepted = connection)));
  const client = await world.settle(
    world.addNode("client").host.net.connect({ host: "broker", port: 1, timeoutMs: 1000 }),
  );
  await world.run({ until: () => accepted !== undefined, withinMs: 1000 });
  const connection = must(accepted, "a connection");
  const state = { received: [] as Buffer[], events: [] as string[], isGone: false, isInDoubt: false, uses: 0 };
  const note = (event: string) => (): void => void state.events.push(event);
  const writer = new ResponseWriter({ host, connection, onDrain: note("drain"), onLost: note("lost") });
  connection.start({ data: () => undefined, close: () => writer.closed() });
  client.start({ data: (chunk) => state.received.push(chunk), close: note("closed") });
  const file = host.disk.openSync("/file", "truncate");
  file.writeSync([CONTENT], 0);
  const range = (start: number, length: number, canLend = true): FileRange => ({
    isDeferred: true,
    length,
    get isInDoubt() {
      return state.isInDoubt;
    },
    read: async (into, at) => !state.isGone && (await file.read(into, start + at)) === into.length,
    lend(loan, at) {
      if (state.isGone || !canLend) return undefined;
      state.uses++;
      loan.atEnd(() => state.uses--);
      return { file, position: start + at, length: length - at };
    },
  });
  return { world, client, connection, writer, state, note, range };
}

test.each([1, 2, 3])("sends buffers and ranges in order, and ends after them (seed %i)", async (seed) => {
  const { world, writer, state, note, range } = await connected(seed);
  const part = (start: number, end: number): Buffer => CONTENT.subarray(start, end);
  writer.write(
    [part(0, 5), part(5, 30_000), range(30_000, 70_000), part(100_000, 100_001), range(100_001, 9, false)],
    note("first"),
  );
  writer.write([part(100_010, 100_020)], note("second"));
  writer.write([part(100_020, 100_030), range(100_030, 99_960), part(199_990, 200_000)], note("third"));
  expect(writer.unsentBytes).toBe(CONTENT.length);
  writer.end();
  await world.run({ forMs: 5000 });
  expect(Buffer.concat(state.received).equals(CONTENT)).toBe(true);
  expect(state.events).toEqual(["first", "second", "third", "closed"]);
});

test("holds no file while the peer does not read, and closes the connection if the range is gone by then", async () => {
  const { world, client, writer, state, range } = await connected();
  client.pause();
  writer.write([Buffer.from("head"), range(0, CONTENT.length)]);
  await world.run({ forMs: 1000 });
  expect(state.uses).toBe(0);
  state.isGone = true;
  client.resume();
  await world.run({ forMs: 1000 });
  expect(state.events).toEqual(["lost", "closed"]);
  expect(Buffer.concat(state.received).length).toBeLessThan(CONTENT.length);
  expect(writer.unsentBytes).toBe(0);
});

test("a peer that does not read cannot delay the end for long", async () => {
  const { world, client, connection, writer, range } = await connected();
  client.pause();
  writer.write([Buffer.from("head"), range(0, CONTENT.length)]);
  writer.end();
  await world.run({ forMs: 31_000 });
  expect(connection.closed).toBe(true);
});

test("one call of the sender takes a response with many ranges", async () => {
  const { world, connection, writer, state, range } = await connected();
  world.net.options.splitsPerMille = 0;
  const send = vi.spyOn(must(connection.fileSender, "a sender"), "send");
  const starts = Array.from({ length: 200 }, (_, index) => index * 50);
  writer.write(starts.flatMap((start) => [CONTENT.subarray(start, start + 10), range(start + 10, 40)]));
  await world.run({ forMs: 1000 });
  expect(Buffer.concat(state.received)).toEqual(CONTENT.subarray(0, 10_000));
  expect(send).toHaveBeenCalledOnce();
});

test("closes the connection if the sender's thread dies, and lets go of the files", async () => {
  const { world, connection, writer, state, range } = await connected();
  vi.spyOn(must(connection.fileSender, "a sender"), "send").mockImplementation(async (lend) => {
    lend();
    throw new OperationalError("ERR_THREAD", "it died");
  });
  writer.write([Buffer.from("head"), range(0, 1000)]);
  await world.run({ forMs: 1000 });
  expect(state).toMatchObject({ events: ["lost", "closed"], uses: 0, received: [] });
});

test("closes the connection if damage is found in a file while it is sent", async () => {
  const { world, writer, state, range } = await connected();
  writer.write([Buffer.from("head"), range(0, 1000)]);
  await world.run({ until: () => state.uses > 0, withinMs: 1000 });
  state.isInDoubt = true;
  await world.run({ forMs: 1000 });
  expect(state.events).toEqual(["lost", "closed"]);
});
