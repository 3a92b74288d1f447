// @isolated
import { expect, onTestFinished, test } from "vitest";
import type { LogFields, Logger } from "../../log.ts";
import type { Connection } from "../../net.ts";
import { ConnectionLimit, descriptorShares } from "./descriptors.ts";
import { createNetwork } from "../net.ts";

test("divides the open-file limit and keeps a reserve", () => {
  expect(descriptorShares(1024)).toEqual({ limit: 1024, files: 256, connections: 576 });
  expect(descriptorShares(256)).toEqual({ limit: 256, files: 64, connections: 32 });
  expect(descriptorShares(65_536)).toEqual({ limit: 65_536, files: 16_384, connections: 40_960 });
});

test("refuses connections beyond their share, warns once, and still serves another listener", async () => {
  const warnings: [string, LogFields | undefined][] = [];
  const nothing = (): void => undefined;
  const log: Logger = {
    debug: nothing,
    info: nothing,
    warn: (message, fields) => warnings.push([message, fields]),
    error: nothing,
    child: () => log,
  };
  // Both ends of each connection are in this process, so 21 descriptors hold 10 connections and one attempt.
  const net = createNetwork(nothing, new ConnectionLimit(log, { limit: 100, files: 25, connections: 21 }));
  const listen = async (): Promise<number> => {
    const listener = await net.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
      connection.start({ data: nothing, close: nothing });
      connection.write(Buffer.from("hello"));
    });
    onTestFinished(() => listener.close());
    return listener.port;
  };
  const open: Connection[] = [];
  const isServed = async (port: number): Promise<boolean> => {
    const connection = await net.connect({ host: "127.0.0.1", port, timeoutMs: 10_000 });
    open.push(connection);
    return new Promise((resolve) => connection.start({ data: () => resolve(true), close: () => resolve(false) }));
  };
  const closeAll = (): void => {
    for (const connection of open) connection.destroy();
  };
  onTestFinished(closeAll);
  const [busy, other] = [await listen(), await listen()];
  let served = 0;
  while (served < 20 && (await isServed(busy))) served++;
  // The last attempt's own end may be counted before or after it is accepted.
  expect([10, 11]).toContain(served);
  expect([await isServed(busy), await isServed(other)]).toEqual([false, true]);
  expect(warnings).toEqual([
    [expect.stringContaining("ulimit -n"), { port: busy, openFileLimit: 100, connectionsMax: 21, refusedSoFar: 1 }],
  ]);
  closeAll();
  await expect.poll(() => isServed(busy), { timeout: 30_000 }).toBe(true);
});
