// @isolated
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { Worker } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { connectToAny } from "./connect.ts";

const resolving =
  (...addresses) =>
  (_name, _options, done) =>
    done(
      null,
      addresses.map((address) => ({ address, family: address.includes(":") ? 6 : 4 })),
    );

/** A listener whose queue is full, so that connections to it are not answered until `release`. */
async function stalledListener() {
  const gate = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(
    `const { parentPort, workerData } = require("node:worker_threads");
     const server = require("node:net").createServer((socket) => socket.on("error", () => {}));
     server.listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
       parentPort.postMessage(server.address().port);
       Atomics.wait(workerData, 0, 0);
     });`,
    { eval: true, workerData: gate },
  );
  const [port] = await once(worker, "message");
  const queued = [0, 1].map(() => connect(port, "127.0.0.1").on("error", () => undefined));
  await once(queued[0], "connect");
  const release = () => (Atomics.store(gate, 0, 1), Atomics.notify(gate, 0));
  onTestFinished(async () => {
    release();
    for (const socket of queued) socket.destroy();
    await worker.terminate();
  });
  return { port, release };
}

test("a slow address is still awaited after the next one has failed", async () => {
  const { port, release } = await stalledListener();
  const connecting = connectToAny({ host: "name", port, timeoutMs: 20_000 }, {}, resolving("127.0.0.1", "::1"));
  // Later than the head start. The kernel repeats the SYN after a second.
  setTimeout(release, 500);
  const socket = await connecting;
  expect(socket.remoteAddress).toBe("127.0.0.1");
  socket.destroy();
});

test("a silent address does not keep the next one waiting, or outlast the timeout", async () => {
  const { port } = await stalledListener();
  await expect(connectToAny({ host: "name", port, timeoutMs: 50 }, {}, resolving("127.0.0.1"))).rejects.toThrow(
    `connection to name:${port} timed out after 50 ms`,
  );
  const server = createServer().listen(port, "::1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const socket = await connectToAny({ host: "name", port, timeoutMs: 20_000 }, {}, resolving("127.0.0.1", "::1"));
  expect(socket.remoteAddress).toBe("::1");
  socket.destroy();
});
