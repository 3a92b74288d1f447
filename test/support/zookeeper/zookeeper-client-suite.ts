import { afterAll, beforeAll, expect, test } from "vitest";
import { realHost } from "../../../src/host/real/host.ts";
import { firstFailure, ZooKeeperClient, type ZooKeeperClientOptions } from "../../../src/zookeeper/client/client.ts";
import { checkOp, createOp, OPEN_ACL, setDataOp } from "../../../src/zookeeper/client/operations.ts";
import type { WatchEvent } from "../../../src/zookeeper/client/watches.ts";
import { ErrorCode } from "../../../src/zookeeper/protocol/errors.ts";
import { NO_SESSION } from "../../../src/zookeeper/protocol/ids.ts";
import { CreateFlag, EventType, OpCode } from "../../../src/zookeeper/protocol/op-codes.ts";
import { eventually } from "../harness/processes.ts";
import { Wire } from "../../../sim/zookeeper/wire.ts";

/** A standalone server, Apache's or ours, that can restart with the same port and data. */
export interface StandaloneServer {
  readonly port: number;
  /** Stops the server and keeps its data. */
  kill(): Promise<void>;
  start(): Promise<void>;
  /** Stops the server and deletes its data. */
  stop(): Promise<void>;
}

/** Tests our client against a standalone server of either implementation. */
export function clientSuite(startServer: () => Promise<StandaloneServer>): void {
  const host = realHost({ logLevel: "silent" });
  let server: StandaloneServer;
  const clients: ZooKeeperClient[] = [];

  beforeAll(async () => {
    server = await startServer();
  });

  afterAll(async () => {
    await Promise.all(clients.map((client) => client.abandon()));
    await server.stop();
  });

  async function connect(options: Partial<ZooKeeperClientOptions> = {}): Promise<ZooKeeperClient> {
    const client = new ZooKeeperClient(host, {
      connect: `127.0.0.1:${server.port}`,
      sessionTimeoutMs: 4000,
      ...options,
    });
    clients.push(client);
    client.start();
    expect(await client.whenConnected()).toBe(true);
    return client;
  }

  test("creates, reads, writes, lists and deletes znodes, and returns errors as codes", async () => {
    const client = await connect();
    expect(await client.create("/a", null)).toEqual({ ok: true, value: "/a" });
    expect(await client.create("/a", null)).toEqual({ ok: false, code: ErrorCode.nodeExists });
    expect(await client.getData("/a")).toMatchObject({ ok: true, value: { data: null, stat: { version: 0 } } });
    expect(await client.setData("/a", Buffer.from("x"), 0)).toMatchObject({ ok: true, value: { version: 1 } });
    expect(await client.setData("/a", Buffer.from("y"), 0)).toEqual({ ok: false, code: ErrorCode.badVersion });
    expect(await client.create("/a/n-", Buffer.from("1"), { flags: CreateFlag.persistentSequential })).toEqual({
      ok: true,
      value: "/a/n-0000000000",
    });
    expect(await client.getChildren("/a")).toMatchObject({ ok: true, value: { children: ["n-0000000000"] } });
    expect(await client.delete("/a")).toEqual({ ok: false, code: ErrorCode.notEmpty });
    expect(await client.exists("/missing")).toEqual({ ok: false, code: ErrorCode.noNode });
    expect(await client.sync("/a")).toEqual({ ok: true, value: "/a" });
    expect(await client.getACL("/a")).toMatchObject({ ok: true, value: { acl: OPEN_ACL } });
  });

  test("a multi is atomic, and reports which operation failed", async () => {
    const client = await connect();
    const done = await client.multi([
      createOp("/m", null),
      createOp("/m/b", null),
      setDataOp("/m", Buffer.from("z"), 0),
    ]);
    expect(done).toMatchObject({
      ok: true,
      value: [{ record: { path: "/m" } }, { record: { path: "/m/b" } }, { record: { stat: { version: 1 } } }],
    });
    const failed = await client.multi([createOp("/m/c", null), checkOp("/m", 7), createOp("/m/d", null)]);
    expect(failed.ok && firstFailure(failed.value)).toEqual({ index: 1, code: ErrorCode.badVersion });
    expect(await client.exists("/m/c")).toEqual({ ok: false, code: ErrorCode.noNode });
  });

  test("with a chroot every path is relative to it, in replies and events too", async () => {
    const client = await connect({ connect: `127.0.0.1:${server.port}/deep/root` });
    expect((await client.createChroot()).ok).toBe(true);
    expect((await client.createChroot()).ok).toBe(true);
    const events: WatchEvent[] = [];
    await client.getChildren("/", (event) => events.push(event));
    expect(await client.create("/x", null)).toEqual({ ok: true, value: "/x" });
    await eventually("the event arrives", () => events.length > 0);
    expect(events).toEqual([{ type: EventType.nodeChildrenChanged, path: "/" }]);
    expect(await (await connect()).exists("/deep/root/x")).toMatchObject({ ok: true });
  });

  test("each watch fires once, before a read can see the change", async () => {
    const [client, other] = [await connect(), await connect()];
    const events: string[] = [];
    await client.exists("/w", (event) => events.push(`exist ${event.type}`));
    await other.create("/w", null);
    await client.sync("/w");
    expect(events).toEqual(["exist 1"]);
    await client.getData("/w", (event) => events.push(`data ${event.type}`));
    await other.setData("/w", Buffer.from("1"));
    await other.setData("/w", Buffer.from("2"));
    await client.sync("/w");
    expect(events).toEqual(["exist 1", "data 3"]);
  });

  test("an ephemeral znode is deleted when its session closes, and not before", async () => {
    const [client, other] = [await connect(), await connect()];
    await client.create("/e", null, { flags: CreateFlag.ephemeral });
    expect(await other.exists("/e")).toMatchObject({ ok: true, value: { ephemeralOwner: client.session?.id } });
    await client.close();
    expect(await other.exists("/e")).toEqual({ ok: false, code: ErrorCode.noNode });
    expect(await client.exists("/e")).toEqual({ ok: false, code: ErrorCode.connectionLoss });
  });

  test("a new client resumes a session with its id and password", async () => {
    const first = await connect();
    await first.create("/kept", null, { flags: CreateFlag.ephemeral });
    const { session } = first;
    await first.abandon();
    const second = await connect({ session });
    expect(second.session?.id).toBe(session?.id);
    expect(await second.exists("/kept")).toMatchObject({ ok: true, value: { ephemeralOwner: session?.id } });
  });

  test("the session, its watches and pending requests survive a kill and restart of the server", async () => {
    // The server caps the timeout at twenty ticks, and restarts it when the server starts.
    const client = await connect({ sessionTimeoutMs: 30_000 });
    const events: WatchEvent[] = [];
    await client.create("/r", null);
    await client.getData("/r", (event) => events.push(event));
    const before = client.session?.id;
    await server.kill();
    await eventually("the client has noticed", () => client.state === "connecting");
    const waiting = client.setData("/r", Buffer.from("after"));
    await server.start();
    expect(await waiting).toMatchObject({ ok: true });
    expect(client.session?.id).toBe(before);
    await eventually("the watch fires on the new connection", () => events.length > 0);
    expect(events).toEqual([{ type: EventType.nodeDataChanged, path: "/r" }]);
  });

  test("reports an expired session, fails its requests, and opens a new session", async () => {
    const client = await connect();
    let expired = 0;
    client.listen({ expired: () => (expired += 1) });
    const before = client.session;
    // A second client closes the session using its id and password. The owner may reconnect first, so
    // retry.
    await eventually("a new session", async () => {
      if (expired > 0) return client.state === "connected";
      const thief = await Wire.open(host.net, "127.0.0.1", server.port);
      thief.connect({ sessionId: before?.id ?? NO_SESSION, passwd: before?.password ?? null });
      thief.request(1, OpCode.closeSession);
      await eventually("the thief is thrown out", () => thief.closed);
      return false;
    });
    expect(client.session?.id).not.toBe(before?.id);
    expect(await client.exists("/")).toMatchObject({ ok: true });
  });
}
