import { randomBytes } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { Channel } from "./channel.ts";

/** One end of a channel. Its packets wait in `sent` until the test delivers them. */
function end() {
  const sent = [];
  const received = new Map<number, Buffer[]>();
  const add = (id: number, chunk: Buffer) => received.set(id, [...(received.get(id) ?? []), chunk]);
  const channel = new Channel(
    { postMessage: (packet, transfer) => sent.push(structuredClone(packet, { transfer })) },
    {
      enter: () => undefined,
      bytes: (id, chunk) => add(id, Buffer.from(chunk)),
      message: (id, { text }) => add(id, Buffer.from(text)),
    },
  );
  return { channel, sent, received };
}

test("bytes and messages keep their order when the receiver lags beyond the shared memory, which is then reused", async () => {
  const [sender, receiver] = [end(), end()];
  const expected = [[], []];
  const blocks = new Set();
  for (const [round, count] of [60, 1, 10].entries()) {
    for (let index = 0; index < count; index++) {
      const [id, bytes, text] = [index % 2, randomBytes(index % 3 === 0 ? 7 : 400_000), `message ${index}`];
      sender.channel.sendBytes(id, bytes, 2);
      sender.channel.send(id, { text });
      expected[id].push(bytes.subarray(2), Buffer.from(text));
    }
    await setImmediate();
    const copied = sender.sent.filter(({ bytes }) => bytes instanceof ArrayBuffer && bytes.byteLength > 400_000);
    expect(copied.length > 0).toBe(round === 0);
    for (const packet of sender.sent.splice(0)) {
      for (const block of packet.added) blocks.add(block);
      receiver.channel.receive(packet);
    }
    await setImmediate();
    for (const packet of receiver.sent.splice(0)) sender.channel.receive(packet);
  }
  for (const id of [0, 1])
    expect(Buffer.concat(receiver.received.get(id)).equals(Buffer.concat(expected[id]))).toBe(true);
  expect(blocks.size).toBe(16);
});
