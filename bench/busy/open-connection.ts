import { setTimeout as sleep } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import { must } from "../../src/lib/assert.ts";
import { LOAD_TOPIC, write } from "../../test/support/busy/busy-broker.ts";
import { encodeProduce, ReplayConnection } from "../../test/support/busy/replay-connection.ts";

/**
 * A thread that writes single records until it gets a message, and then reports its longest wait in seconds. In the
 * main thread, it would also wait for the clients' side of the logins.
 */

const INTERVAL_MS = 20;

const parent = must(parentPort ?? undefined, "a parent thread");
const connection = new ReplayConnection(workerData as string);
const request = encodeProduce(LOAD_TOPIC, [0], { acks: 1 });
const stopped = new AbortController();
parent.once("message", () => stopped.abort());
await write(connection, request);
parent.postMessage("ready", []);

let longestMs = 0;
while (!stopped.signal.aborted) {
  const sentMs = performance.now();
  await write(connection, request);
  longestMs = Math.max(longestMs, performance.now() - sentMs);
  await sleep(INTERVAL_MS);
}
connection.close();
parent.postMessage(longestMs / 1000, []);
