import { expect, test } from "vitest";
import type { Connection, ConnectionHandlers } from "../../host/net.ts";
import { RequestBudget } from "../../host/request-budget.ts";
import { Scheduler } from "../../host/scheduler/scheduler.ts";
import { must } from "../../lib/assert.ts";
import { BufferPool } from "../../lib/bytes/buffer-pool.ts";
import { NO_SESSION, ZXID_ZERO } from "../protocol/ids.ts";
import { connectRequest } from "../protocol/records.ts";
import { ClientConnection, Hold } from "./connection.ts";
import { OutputBudget } from "./output-budget.ts";

/** A frame of a request without a body. */
function request(xid: number): Buffer {
  const frame = Buffer.alloc(12);
  frame.writeInt32BE(8);
  frame.writeInt32BE(xid, 4);
  return frame;
}

test("pipelined requests are read in batches without losing any", () => {
  let now = 0;
  const timers: (() => void)[] = [];
  const nextTurn: (() => void)[] = [];
  let handlers: ConnectionHandlers | undefined;
  let paused = false;
  const asked: number[] = [];
  const nothing = (): void => undefined;
  const socket: Connection = {
    remoteHost: "10.0.0.1",
    remotePort: 1,
    localHost: "10.0.0.2",
    localPort: 2,
    bufferedBytes: 0,
    closed: false,
    start: (given) => (handlers = given),
    write: () => true,
    pause: () => (paused = true),
    resume: () => (paused = false),
    end: nothing,
    destroy: nothing,
    reset: nothing,
  };
  const host = {
    buffers: new BufferPool(),
    clock: { monotonicMs: () => now, wallMs: () => 0 },
    timers: {
      after: (_delayMs: number, callback: () => void) => {
        timers.push(callback);
        return { cancel: nothing };
      },
      soon: (callback: () => void) => void nextTurn.push(callback),
    },
  };
  const listener = {
    active: nothing,
    received: nothing,
    sent: nothing,
    connect: nothing,
    request: (_: unknown, xid: number) => asked.push(xid),
    command: nothing,
    refused: nothing,
    closed: nothing,
  };
  const scheduler = new Scheduler(host.clock, host.timers);
  const connection = new ClientConnection({ ...host, scheduler }, socket, listener, {
    id: 1,
    frameBytesMax: 1000,
    timeoutMs: 1000,
    output: new OutputBudget(),
    budget: new RequestBudget(host, { bytesMax: Infinity, stallMsMax: Infinity }),
  });
  connection.start();
  const data = (chunk: Buffer): void => must(handlers, "handlers").data(chunk);
  const connect = connectRequest.encode({
    protocolVersion: 0,
    lastZxidSeen: ZXID_ZERO,
    timeOut: 0,
    sessionId: NO_SESSION,
    passwd: Buffer.alloc(16),
  });
  data(Buffer.concat([Buffer.from([0, 0, 0, connect.length]), connect]));
  connection.release(Hold.handshake);

  let xid = 0;
  while (timers.length === 0) {
    expect(now).toBeLessThan(100);
    data(Buffer.concat([request(xid++), request(xid++), request(xid++)]));
    while (nextTurn.length > 0) nextTurn.shift()();
    now += 0.5;
  }
  expect(paused).toBe(true);
  timers.pop()?.();
  expect(paused).toBe(false);
  data(request(xid++));
  expect(asked).toEqual(Array.from({ length: xid }, (_, index) => index));
});
