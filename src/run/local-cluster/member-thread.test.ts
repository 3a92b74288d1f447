// @isolated
import type * as threads from "node:worker_threads";
import { expect, test, vi } from "vitest";
import { MemberThread } from "./member-thread.ts";

/** A member that starts, and throws on its first command. */
const FAILING = `
const { parentPort } = require("node:worker_threads");
parentPort.once("message", () => { throw new Error("out of luck"); });
parentPort.postMessage({ kind: "listening" });`;

vi.mock("node:worker_threads", async (importOriginal) => {
  const original = await importOriginal<typeof threads>();
  return {
    ...original,
    Worker: class extends original.Worker {
      constructor() {
        super(FAILING, { eval: true });
      }
    },
  };
});

test("logs an uncaught error of the member's thread", async () => {
  const error = vi.fn();
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error, child: () => log };
  const member = await MemberThread.start(log, { zookeeperProperties: "" });
  await member.close();
  expect(await member.ended).toBe(1);
  expect(error).toHaveBeenCalledExactlyOnceWith("ZooKeeper member thread failed", {
    error: expect.objectContaining({ message: "out of luck" }) as Error,
  });
});
