// @isolated
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { HAS_PROC } from "../../../../test/support/harness/process-table.ts";
import { eventually, temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { must } from "../../../lib/assert.ts";
import { Loan } from "../../loan.ts";
import type { Connection } from "../../net.ts";
import { ThreadNotStarted } from "../../threads.ts";
import { realHost } from "../host.ts";

const CONTENT = randomBytes(1024 * 1024);

async function served() {
  const { net, disk, threads } = realHost({ logLevel: "silent" });
  const directory = temporaryDirectory();
  writeFileSync(join(directory.path, "file"), CONTENT);
  const file = disk.openSync(join(directory.path, "file"), "read");
  const accepted: Connection[] = [];
  const listener = await net.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
    connection.start({ data: () => undefined, close: () => undefined });
    accepted.push(connection);
  });
  const client = connect(listener.port, "127.0.0.1").on("error", () => undefined);
  onTestFinished(async () => {
    client.destroy();
    accepted[0]?.destroy();
    await listener.close();
    await file.close();
    directory.remove();
  });
  const connection = await eventually("a connection", () => accepted[0]);
  const sender = must(connection.fileSender, "a file sender");
  /** A pair is a position and a length in the file. */
  const send = (...chunks: (Buffer | [number, number])[]): Promise<number> => {
    const loan = new Loan();
    const lent = (chunk) =>
      Buffer.isBuffer(chunk) ? chunk : { file: file.lend(loan), position: chunk[0], length: chunk[1] };
    return sender.send(() => chunks.map(lent)).finally(() => loan.end());
  };
  return { client, connection, threads, sender, send };
}

describe.runIf(HAS_PROC)("sendfile", () => {
  test("sends buffers and ranges in order, and nothing beyond the file's end", async () => {
    const { client, connection, sender, send } = await served();
    expect([1000, 10_000].map(sender.accepts)).toEqual([false, true]);
    expect(await send(CONTENT.subarray(3, 7), [7, 1000], CONTENT.subarray(1007, 1010), [1010, 5])).toBe(1012);
    expect(await send([CONTENT.length, 1000], CONTENT.subarray(0, 5))).toBe(0);
    connection.write(CONTENT.subarray(1015, 1020));
    connection.end();
    expect(await buffer(client)).toEqual(CONTENT.subarray(3, 1020));
  });

  test("does not wait for a peer that does not read, and leaks no descriptor", async () => {
    const { send } = await served();
    await send([0, 1]);
    const descriptors = readdirSync("/proc/self/fd").length;
    await eventually("a full socket", async () => (await send([0, CONTENT.length])) === 0);
    await eventually("no room for a buffer", async () => (await send(CONTENT.subarray(0, 60_000))) === 0);
    expect(readdirSync("/proc/self/fd").length).toBeLessThanOrEqual(descriptors);
  });

  test("a call that is under way when the socket closes reaches only that socket, and later ones send nothing", async () => {
    const { client, connection, send } = await served();
    const received = buffer(client);
    const sending = send([0, 1000]);
    connection.destroy();
    expect(await sending).toBe(1000);
    expect(await send([0, 1000])).toBe(0);
    expect(await received).toEqual(CONTENT.subarray(0, 1000));
  });

  test("survives a peer that has reset the connection", async () => {
    const { client, send } = await served();
    await once(client.resetAndDestroy(), "close");
    expect(await send(CONTENT.subarray(0, 5), [0, 1000])).toBe(0);
  });

  test("a thread that the system refuses leaves the response to ordinary writes", async () => {
    const { threads, sender, send } = await served();
    vi.spyOn(threads, "run").mockRejectedValue(new ThreadNotStarted(new Error("EAGAIN")));
    expect(await send([0, 1000])).toBe(0);
    expect(sender.accepts(100_000)).toBe(false);
  });

  test("a thread that cannot load its program leaves the response to ordinary writes", async () => {
    const { threads, sender, send } = await served();
    const run = threads.run.bind(threads);
    const module = new URL("./missing.js", import.meta.url);
    vi.spyOn(threads, "run").mockImplementation((program, job) => run({ ...program, module }, job));
    expect(await send([0, 1000])).toBe(0);
    expect(sender.accepts(100_000)).toBe(false);
  });

  test("after its thread has failed, the socket still closes, and no more ranges are accepted", async () => {
    const { client, connection, threads, sender, send } = await served();
    const run = threads.run.bind(threads);
    // The program throws at a job without parts, which ends its thread.
    vi.spyOn(threads, "run").mockImplementation((program, job) => run(program, { ...job, parts: undefined }));
    await expect(send([0, 1000])).rejects.toMatchObject({ code: "ERR_THREAD" });
    expect(sender.accepts(100_000)).toBe(false);
    expect(await send([0, 1000])).toBe(0);
    connection.destroy();
    expect(await buffer(client)).toHaveLength(0);
  });
});
