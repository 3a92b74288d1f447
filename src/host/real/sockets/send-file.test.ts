// @isolated
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { HAS_PROC } from "../../../../test/support/harness/process-table.ts";
import { eventually, temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { must } from "../../../lib/assert.ts";
import type { Connection } from "../../net.ts";
import { realHost } from "../host.ts";

const CONTENT = randomBytes(1024 * 1024);

async function served() {
  const { net, disk } = realHost({ logLevel: "silent" });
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
  return { client, connection, file, sender: must(connection.fileSender, "a file sender") };
}

describe.runIf(HAS_PROC)("sendfile", () => {
  test("sends the bytes at a position, and none beyond the file's end", async () => {
    const { client, connection, file, sender } = await served();
    expect([1000, 100_000].map(sender.accepts)).toEqual([false, true]);
    expect(await sender.send(file, 7, 1000)).toBe(1000);
    expect(await sender.send(file, CONTENT.length, 1000)).toBe(0);
    connection.end();
    expect(await buffer(client)).toEqual(CONTENT.subarray(7, 1007));
  });

  test("a prefix arrives with the file's bytes, or with an ordinary write", async () => {
    const { client, connection, file, sender } = await served();
    const chunks: Buffer[] = [];
    client.on("data", (chunk) => chunks.push(chunk));
    expect(sender.sendPrefix(CONTENT.subarray(3, 7))).toBe(4);
    await sender.send(file, 7, 1000);
    expect(sender.sendPrefix(CONTENT.subarray(1007, 1010))).toBe(3);
    connection.write(CONTENT.subarray(1010, 1020));
    await eventually("all bytes", () => Buffer.concat(chunks).length === 1017);
    expect(Buffer.concat(chunks)).toEqual(CONTENT.subarray(3, 1020));
  });

  test("does not wait for a peer that does not read, and leaks no descriptor", async () => {
    const { file, sender } = await served();
    await sender.send(file, 0, 1);
    const descriptors = readdirSync("/proc/self/fd").length;
    await eventually("a full socket", async () => (await sender.send(file, 0, CONTENT.length)) === 0);
    await eventually("no room for a prefix", () => sender.sendPrefix(CONTENT) === 0);
    expect(readdirSync("/proc/self/fd").length).toBeLessThanOrEqual(descriptors);
  });

  test("a call that is under way when the socket closes reaches only that socket, and later ones send nothing", async () => {
    const { client, connection, file, sender } = await served();
    const received = buffer(client);
    const sending = sender.send(file, 0, 1000);
    connection.destroy();
    const sent = await sending;
    expect(await sender.send(file, 0, 1000)).toBe(0);
    expect(sender.sendPrefix(CONTENT)).toBe(0);
    expect(await received).toEqual(CONTENT.subarray(0, sent));
  });

  test("survives a peer that has reset the connection", async () => {
    const { client, file, sender } = await served();
    await once(client.resetAndDestroy(), "close");
    expect(sender.sendPrefix(CONTENT)).toBe(0);
    expect(await sender.send(file, 0, 1000)).toBe(0);
  });
});
