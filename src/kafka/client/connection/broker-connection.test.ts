import { expect, onTestFinished, test } from "vitest";
import type { Connection } from "../../../host/net.ts";
import { realHost } from "../../../host/real/host.ts";
import { World } from "../../../host/sim/world.ts";
import { FrameDecoder } from "../../../lib/bytes/frames.ts";
import { saslAuthenticate } from "../../protocol/messages/sasl-authenticate.ts";
import { BrokerConnection, TRANSFER_TIMEOUTS_MAX } from "./broker-connection.ts";

const TIMEOUT_MS = 1000;

/** Passes each request's whole response to `respond`. The response repeats the request's size. */
function serve(peer: Connection, respond: (response: Buffer) => void): void {
  const decoder = new FrameDecoder({ frameBytesMax: 2 ** 24 });
  const answer = (frame: Buffer): void => {
    const fields = { errorCode: 0, errorMessage: null, authBytes: Buffer.alloc(20), sessionLifetimeMs: frame.length };
    const body = saslAuthenticate.response.encode(fields, 1);
    const head = Buffer.alloc(8);
    head.writeInt32BE(4 + body.length);
    frame.copy(head, 4, 4, 8);
    respond(Buffer.concat([head, body]));
  };
  peer.start({ data: (chunk) => void decoder.push(chunk, answer), close: () => undefined });
}

async function connected(respond: (response: Buffer, peer: Connection, world: World) => void) {
  const world = new World({ seed: 3, net: { spikesPerMille: 0, windowBytes: 64 * 1024 } });
  const [server, client] = [world.addNode("server"), world.addNode("client")];
  const accept = (peer: Connection): void => serve(peer, (response) => respond(response, peer, world));
  await world.settle(server.host.net.listen({ port: 9092 }, accept));
  const options = { host: "server", port: 9092, clientId: "", connectTimeoutMs: 1000, requestTimeoutMs: TIMEOUT_MS };
  const connection = await world.settle(BrokerConnection.connect(client.host, options));
  const send = (bytes = 0) => connection.send(saslAuthenticate, 1, { authBytes: Buffer.alloc(bytes) });
  return { world, server, send };
}

function trickle(everyMs: number, bytesMax = Infinity) {
  return (response: Buffer, peer: Connection, world: World): void => {
    for (let at = 0; at < Math.min(response.length, bytesMax); at++)
      world.after(at * everyMs, () => peer.write(response.subarray(at, at + 1)));
  };
}

const atOnce = (response: Buffer, peer: Connection): void => void peer.write(response);

test("a response that keeps arriving may take longer than the timeout", async () => {
  const { world, send } = await connected(trickle(200));
  expect(await world.settle(send())).toMatchObject({ errorCode: 0 });
  expect(world.nowMs).toBeGreaterThan(8 * TIMEOUT_MS);
});

test.each([0, 1, 11])("a peer that falls silent after %i bytes is noticed one timeout later", async (bytes) => {
  const { world, send } = await connected(trickle(200, bytes));
  await expect(world.settle(send())).rejects.toThrow("did not respond");
  expect(world.nowMs).toBeCloseTo(Math.max(0, bytes - 1) * 200 + TIMEOUT_MS, -2);
});

test("a transfer ends at the bound", async () => {
  const { world, send } = await connected(trickle(900));
  await expect(world.settle(send())).rejects.toThrow("was still being transferred");
  expect(world.nowMs).toBeCloseTo(TRANSFER_TIMEOUTS_MAX * TIMEOUT_MS, -2);
});

test("a large request that the peer keeps reading may take longer than the timeout, and is not overtaken", async () => {
  const { world, send } = await connected(atOnce);
  world.net.options.latencyMs = [100, 100];
  const sizes = [4_000_000, 10, 2_000_000];
  const responses = await world.settle(Promise.all(sizes.map((bytes) => send(bytes))));
  const headerBytes = 14;
  expect(responses.map(({ sessionLifetimeMs }) => Number(sessionLifetimeMs) - headerBytes)).toEqual(sizes);
  expect(world.nowMs).toBeGreaterThan(5 * TIMEOUT_MS);
});

test("a large request to a peer that reads nothing times out like a small one", async () => {
  const { world, server, send } = await connected(atOnce);
  server.pause();
  await expect(world.settle(send(4_000_000))).rejects.toThrow("did not respond");
  expect(world.nowMs).toBeCloseTo(TIMEOUT_MS, -2);
});

test("a response that arrived while this process was stalled is read before the timeout counts", async () => {
  const host = realHost({ logLevel: "silent" });
  const timeoutMs = 300;
  const stall = (): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeoutMs + 50);
  const listener = await host.net.listen({ host: "127.0.0.1", port: 0 }, (peer) =>
    serve(peer, (response) => peer.write(response, () => host.timers.soon(stall))),
  );
  const options = { clientId: "", connectTimeoutMs: 30_000, requestTimeoutMs: timeoutMs };
  const connection = await BrokerConnection.connect(host, { ...options, host: "127.0.0.1", port: listener.port });
  onTestFinished(async () => {
    connection.close();
    await listener.close();
  });
  expect(await connection.send(saslAuthenticate, 1, { authBytes: Buffer.alloc(0) })).toMatchObject({ errorCode: 0 });
});
