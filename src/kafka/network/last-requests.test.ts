// @isolated
import { once } from "node:events";
import { createConnection } from "node:net";
import { connect } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../../test/support/security/certificates.ts";
import { realHost } from "../../host/real/host.ts";
import { sleep } from "../../host/wait.ts";
import { encodeFrame } from "../protocol/frame.ts";
import { requestHeader, requestHeaderVersion } from "../protocol/header.ts";
import { metadata } from "../protocol/messages/metadata.ts";
import { produce } from "../protocol/messages/produce.ts";
import { noResponse, route } from "./request.ts";
import { Server } from "./server.ts";

const host = realHost({ logLevel: "silent" });
const ca = await TestAuthority.create();
const credentials = ca.credentials(await ca.issue("CN=server", ["127.0.0.1"]));

function frameOf(api, version: number, value): Buffer {
  const header = { requestApiKey: api.key, requestApiVersion: version, correlationId: 1, clientId: null };
  return Buffer.concat(
    encodeFrame(
      { schema: requestHeader, version: requestHeaderVersion(api, version), value: header },
      { schema: api.request, version, value },
    ),
  );
}

/** Its handlers are slow, so the close arrives before the last requests have begun. A request's timeout names it. */
async function serve(isTls: boolean) {
  const handled: number[] = [];
  const routes = [
    route(metadata, "none", () => sleep(host.timers, 1).then(() => ({ brokers: [], topics: [] }))),
    route(
      produce,
      "none",
      async ({ timeoutMs, acks }) => {
        handled.push(timeoutMs);
        await sleep(host.timers, 2);
        return acks === 0 ? noResponse : { responses: [] };
      },
      { pipelinedFrom: 3, releasesFrame: true, isOneWay: ({ acks }) => acks === 0 },
    ),
  ];
  const tls = isTls ? { credentials, clientAuth: "none", principalNameOf: String } : undefined;
  const limits = { requestBytesMax: 1 << 20, idleMsMax: 0, connectionsMax: 10 };
  const server = new Server(host, { listenerName: "CLIENTS", host: "127.0.0.1", port: 0, tls, ...limits }, routes);
  await server.bind();
  server.process();
  onTestFinished(() => server.close());
  return { server, handled };
}

describe.for([{ isTls: false }, { isTls: true }])("a producer with acks=0 that closes: %o", ({ isTls }) => {
  test.for([
    { count: 201, version: 3, bytes: 10 },
    { count: 1000, version: 3, bytes: 100 },
    { count: 20, version: 2, bytes: 10 },
    { count: 5, version: 2, bytes: 70_000 },
    { count: 20, version: 3, bytes: 10, metadataAt: 10 },
  ])("has all its requests handled: %o", async ({ count, version, bytes, metadataAt }) => {
    const { server, handled } = await serve(isTls);
    const sent = Array.from({ length: count }, (_, at) => at);
    const topicData = [{ name: "t", partitionData: [{ index: 0, records: [Buffer.alloc(bytes)] }] }];
    const frames = sent.map((timeoutMs) => frameOf(produce, version, { acks: 0, timeoutMs, topicData }));
    if (metadataAt !== undefined) frames.splice(metadataAt, 0, frameOf(metadata, 1, { topics: [] }));

    const address = { host: "127.0.0.1", port: server.port };
    const socket = isTls ? connect({ ...address, rejectUnauthorized: false }) : createConnection(address);
    await once(socket, isTls ? "secureConnect" : "connect");
    socket.resume().end(Buffer.concat(frames));
    await once(socket, "close");
    await expect.poll(() => server.connectionCount, { timeout: 30_000 }).toBe(0);
    expect(handled).toEqual(sent);
  });
});

test.for([
  { last: "the end of its side", count: 150, topics: 0 },
  { last: "an invalid length", count: 3, topics: 2001 },
])("a producer gets all responses to what it sent before $last", async ({ last, count, topics }) => {
  const RESPONSE_BYTES = 16;
  const { server } = await serve(false);
  const topicData = Array.from({ length: topics }, (_, at) => ({ name: `t${at}`, partitionData: [] }));
  const socket = createConnection({ host: "127.0.0.1", port: server.port }).resume();
  socket.write(Buffer.concat(Array(count).fill(frameOf(produce, 3, { acks: 1, timeoutMs: 1, topicData }))));
  if (last === "an invalid length") socket.write(Buffer.alloc(4, 0xff));
  else socket.end();
  await once(socket, "close");
  expect(socket.bytesRead).toBe(count * RESPONSE_BYTES);
});
