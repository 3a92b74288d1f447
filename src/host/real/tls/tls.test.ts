// @isolated
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import type { Socket } from "node:net";
import { Worker } from "node:worker_threads";
import { describe, expect, onTestFinished, test } from "vitest";
import { EXPIRED, TestAuthority } from "../../../../test/support/security/certificates.ts";
import { BufferPool } from "../../../lib/bytes/buffer-pool.ts";
import { FrameDecoder } from "../../../lib/bytes/frames.ts";
import type { Host } from "../../host.ts";
import type { Connection } from "../../net.ts";
import { World } from "../../sim/world.ts";
import type { SecuredConnection, TlsAcceptOptions, TlsConnectOptions } from "../../tls.ts";
import { realHost } from "../host.ts";

const ca = await TestAuthority.create();
const otherCa = await TestAuthority.create("Other CA");
const middle = await TestAuthority.create("Middle CA", ca);
const server = await ca.issue("CN=server", ["localhost", "127.0.0.1"]);
const alice = await ca.issue("CN=alice,OU=a\\,b,O=Example");
const stranger = await otherCa.issue("CN=stranger", ["localhost"]);
const expired = await ca.issue("CN=old", ["localhost"], EXPIRED);
const indirect = await middle.issue("CN=indirect", ["localhost"]);

interface Machine {
  readonly host: Host;
  readonly settle: <T>(promise: Promise<T>) => Promise<T>;
}

const real: Machine = { host: realHost({ logLevel: "silent" }), settle: (promise) => promise };

function simulated(): Machine {
  const world = new World({ seed: 1 });
  return { host: world.addNode("one").host, settle: (promise) => world.settle(promise) };
}

/** Listens, and connects without TLS. `accepted` is the server's side of the handshake. */
async function dial({ host, settle }: Machine, options: Partial<TlsAcceptOptions> = {}) {
  let resolve!: (handshake: Promise<SecuredConnection>) => void;
  const accepted = new Promise<SecuredConnection>((given) => (resolve = given));
  accepted.catch(() => undefined);
  const listener = await settle(
    host.net.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
      onTestFinished(() => connection.destroy());
      const defaults = { credentials: ca.credentials(server), clientAuth: "none", timeoutMs: 20_000 } as const;
      resolve(host.tls.accept(connection, { ...defaults, ...options }));
    }),
  );
  onTestFinished(() => listener.close());
  const plain = await settle(host.net.connect({ host: "127.0.0.1", port: listener.port, timeoutMs: 20_000 }));
  const connect = (more: Partial<TlsConnectOptions> = {}): Promise<SecuredConnection> => {
    const defaults = { credentials: ca.credentials(), serverName: "localhost", verifiesHostName: true };
    const connecting = host.tls.connect(plain, { ...defaults, timeoutMs: 20_000, ...more });
    connecting.catch(() => undefined);
    return connecting;
  };
  onTestFinished(() => plain.destroy());
  return { accepted, plain, connect };
}

/** Resolves with all that arrives, once the connection has closed. */
function drain(connection: Connection): Promise<{ bytes: Buffer; error: Error | undefined }> {
  const chunks: Buffer[] = [];
  return new Promise((resolve) => {
    connection.start({
      data: (chunk) => chunks.push(chunk),
      close: (error) => resolve({ bytes: Buffer.concat(chunks), error }),
    });
  });
}

describe.each([
  ["real", () => real],
  ["simulated", simulated],
])("the %s host", (_name, create) => {
  test("carries data in order, and tells each side who the other is", async () => {
    const machine = create();
    const { accepted, connect } = await dial(machine, { clientAuth: "required" });
    const sent = randomBytes(300_000);
    const client = await machine.settle(connect({ credentials: ca.credentials(alice) }));
    const closed = drain(client.connection);
    client.connection.write(sent);
    client.connection.end();
    const { connection, peer } = await machine.settle(accepted);
    const { bytes, error } = await machine.settle(drain(connection));
    expect([bytes.equals(sent), error]).toEqual([true, undefined]);
    expect([peer?.subject, client.peer?.subject]).toEqual(["CN=alice,OU=a\\,b,O=Example", "CN=server"]);
    expect(["127.0.0.1", "127.0.0.2", "other"].map((name) => client.peer?.isFor(name))).toEqual([true, false, false]);
    expect((await machine.settle(closed)).error).toBeUndefined();
  });

  test.each([
    ["ERR_TLS_UNTRUSTED", /CN=stranger is not trusted/, stranger, "localhost"],
    ["ERR_TLS_UNTRUSTED", /CN=indirect is not trusted/, indirect, "localhost"],
    ["ERR_TLS_EXPIRED", /CN=old .*has expired/, expired, "localhost"],
    ["ERR_TLS_HOST_NAME", /is for DNS:localhost, IP Address:127.0.0.1, not for other/, server, "other"],
    ["ERR_TLS_HOST_NAME", /not for 127.0.0.2/, server, "127.0.0.2"],
  ])("a client refuses with %s: %s", async (code, message, own, serverName) => {
    const machine = create();
    const { connect } = await dial(machine, { credentials: ca.credentials(own) });
    await expect(machine.settle(connect({ serverName }))).rejects.toMatchObject({
      code,
      message: expect.stringMatching(message),
    });
  });

  test("trusts a chain, and an intermediate authority; may skip the host name", async () => {
    const machine = create();
    const alone = ca.credentials(indirect);
    const chained = {
      ...alone,
      identity: { ...alone.identity!, chain: [indirect.certificate, middle.root.certificate] },
    };
    for (const [credentials, truster] of [
      [chained, ca],
      [alone, middle],
    ] as const) {
      const { connect } = await dial(machine, { credentials });
      const options = { credentials: truster.credentials(), serverName: "other", verifiesHostName: false };
      expect((await machine.settle(connect(options))).peer?.subject).toBe("CN=indirect");
    }
  });

  test("a trusted intermediate authority vouches neither for its sibling nor for an expired certificate", async () => {
    const machine = create();
    for (const [issuer, dates, code] of [
      [await TestAuthority.create("Sibling", ca), undefined, "ERR_TLS_UNTRUSTED"],
      [middle, EXPIRED, "ERR_TLS_EXPIRED"],
    ] as const) {
      const own = await issuer.issue("CN=server", ["localhost"], dates);
      const alone = ca.credentials(own);
      const identity = { ...alone.identity!, chain: [own.certificate, issuer.root.certificate] };
      const { connect } = await dial(machine, { credentials: { ...alone, identity } });
      const options = { credentials: middle.credentials(), serverName: "localhost" };
      await expect(machine.settle(connect(options))).rejects.toMatchObject({ code });
    }
  });

  test.each([
    ["required", "ERR_TLS_CERTIFICATE_REQUIRED", undefined],
    ["required", "ERR_TLS_UNTRUSTED", stranger],
    ["requested", "ERR_TLS_UNTRUSTED", stranger],
    ["required", "ERR_TLS_EXPIRED", expired],
  ] as const)("with client certificates %s, a server refuses with %s", async (clientAuth, code, own) => {
    const machine = create();
    const { accepted, connect } = await dial(machine, { clientAuth });
    void connect({ credentials: ca.credentials(own) });
    await expect(machine.settle(accepted)).rejects.toMatchObject({ code });
  });

  test.each([
    ["requested", undefined],
    ["none", stranger],
  ] as const)("with client certificates %s, a client may stay anonymous", async (clientAuth, own) => {
    const machine = create();
    const { accepted, connect } = await dial(machine, { clientAuth });
    void connect({ credentials: ca.credentials(own) });
    expect(await machine.settle(accepted)).toMatchObject({ isEncrypted: true, peer: undefined });
  });

  test("needs a common version", async () => {
    const machine = create();
    const { connect } = await dial(machine, { credentials: { ...ca.credentials(server), versions: ["TLSv1.3"] } });
    const connecting = connect({ credentials: { ...ca.credentials(), versions: ["TLSv1.2"] } });
    await expect(machine.settle(connecting)).rejects.toThrow("no common TLS version");
  });

  test("answers plaintext with an alert, unless the port serves both", async () => {
    const machine = create();
    const refused = await dial(machine);
    const answer = drain(refused.plain);
    refused.plain.write(Buffer.from("ruok"));
    await expect(machine.settle(refused.accepted)).rejects.toMatchObject({ code: "ERR_TLS_PLAINTEXT" });
    expect((await machine.settle(answer)).bytes[0]).toBe(0x15);

    const { accepted, plain } = await dial(machine, { allowsPlaintext: true });
    void drain(plain);
    plain.write(Buffer.from("ruok"));
    plain.end();
    const { connection, isEncrypted } = await machine.settle(accepted);
    expect([isEncrypted, String((await machine.settle(drain(connection))).bytes)]).toEqual([false, "ruok"]);
  });

  test("closes a connection that stays silent", async () => {
    const machine = create();
    const { accepted, plain } = await dial(machine, { timeoutMs: 20 });
    const closed = drain(plain);
    await expect(machine.settle(accepted)).rejects.toMatchObject({ code: "ETIMEDOUT" });
    expect((await machine.settle(closed)).bytes).toHaveLength(0);
  });
});

test("a TLS 1.3 client learns after its handshake that a certificate was required", async () => {
  const { connect } = await dial(real, { clientAuth: "required" });
  const { connection } = await connect();
  expect((await drain(connection)).error).toMatchObject({ code: "ERR_TLS_CERTIFICATE_REQUIRED" });
});

test("a receiver of borrowed chunks that pauses often gets every byte, and a reset reaches it", async () => {
  const { accepted, connect } = await dial(real);
  const sender = (await connect()).connection;
  const sent = randomBytes(4_000_000);
  void drain(sender);
  sender.write(sent);
  const { connection } = await accepted;
  const hash = createHash("sha1");
  const memories = new Set<ArrayBufferLike>();
  let [left, chunks, isPaused] = [sent.length, 0, false];
  const error = await new Promise((close) => {
    connection.start({
      chunksAreBorrowed: true,
      data: (chunk) => {
        if (isPaused) close(new Error("data during a pause"));
        hash.update(chunk);
        memories.add(chunk.buffer);
        left -= chunk.length;
        if (left === 0) sender.reset();
        if (++chunks % 7 !== 0) return;
        isPaused = true;
        connection.pause();
        setImmediate(() => {
          isPaused = false;
          connection.resume();
        });
      },
      close,
    });
  });
  expect(hash.digest("hex")).toBe(createHash("sha1").update(sent).digest("hex"));
  expect(error).toMatchObject({ code: "ECONNRESET" });
  // Only the records that arrive during a pause get memory of their own.
  expect(memories.size).toBeLessThan(chunks * 0.9);
});

test("large frames are decrypted in place, and survive pauses", async () => {
  const { accepted, connect } = await dial(real);
  const sender = (await connect()).connection;
  const sent = [3_000_000, 10, 40_000, 2_000_000].map((bytes) => randomBytes(bytes));
  void drain(sender);
  for (const frame of sent) {
    const length = Buffer.alloc(4);
    length.writeInt32BE(frame.length);
    sender.write(Buffer.concat([length, frame]));
  }
  sender.end();
  const { connection } = await accepted;
  const decoder = new FrameDecoder({ frameBytesMax: 1e7, buffers: new BufferPool() });
  const frames = [];
  let [chunks, inPlace] = [0, 0];
  await new Promise((close) => {
    connection.start({
      chunksAreBorrowed: true,
      space: () => decoder.space,
      data: (chunk) => {
        if (chunk.buffer === decoder.space?.buffer) inPlace++;
        decoder.push(chunk, (frame) => frames.push(frame));
        if (++chunks % 7 !== 0) return;
        connection.pause();
        setImmediate(() => connection.resume());
      },
      close,
    });
  });
  expect(frames.map((frame, index) => frame.equals(sent[index]))).toEqual([true, true, true, true]);
  expect(inPlace).toBeGreaterThan(0);
});

test("large and small writes of one turn arrive in order", async () => {
  const { accepted, connect } = await dial(real);
  const sender = (await connect()).connection;
  const sent = [300_000, 5, 3000, 3000, 2_000_000, 262_144, 7].map((bytes) => randomBytes(bytes));
  void drain(sender);
  const taken = sent.map((bytes) => new Promise((resolve) => sender.write(bytes, resolve)));
  sender.end();
  const { bytes } = await drain((await accepted).connection);
  await Promise.all(taken);
  expect(bytes.equals(Buffer.concat(sent))).toBe(true);
});

test("a connection that is destroyed between large writes gives their buffers back", async () => {
  const { accepted, connect } = await dial(real);
  const sender = (await connect()).connection;
  const closed = drain(sender);
  const large = Buffer.alloc(4_000_000);
  const taken = Array.from({ length: 20 }, () => new Promise((resolve) => sender.write(large, resolve)));
  const { connection } = await accepted;
  connection.start({ data: () => sender.destroy(), close: () => undefined });
  await Promise.all(taken);
  expect((await closed).error).toBeUndefined();
});

test("a damaged record closes the connection", async () => {
  const { accepted, plain, connect } = await dial(real);
  const tcp = (plain as unknown as { socket: Socket }).socket;
  void drain((await connect()).connection);
  const closed = drain((await accepted).connection);
  tcp.write(Buffer.concat([Buffer.of(0x17, 3, 3, 0, 32), Buffer.alloc(32)]));
  expect((await closed).error?.message).toContain("bad record mac");
});

test("a subject that can't be printed fails only its own handshake", async () => {
  const { accepted, connect } = await dial(real, { clientAuth: "requested" });
  void connect({ credentials: ca.credentials(await otherCa.issue(`1.2${".3".repeat(200)}=x`)) });
  await expect(accepted).rejects.toThrow("an object identifier has more than 128 bytes");
});

test("subjects are printed as in Java", async () => {
  const { connect } = await dial(real, {
    credentials: ca.credentials(await ca.issue("CN=Zoë,E=z@x,DC=org", ["localhost"])),
  });
  expect((await connect()).peer?.subject).toBe("CN=Zoë,1.2.840.113549.1.9.1=#16037a4078,DC=org");
});

test("cipher suites go by Java's names, and restrict the versions too", async () => {
  const using = (...cipherSuites: string[]) => ({ ...ca.credentials(server), cipherSuites });
  const gcm = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384";
  const outcome = async (suite: string): Promise<unknown> => {
    const { connect } = await dial(real, { credentials: using(gcm, "SSL_RSA_WITH_3DES_EDE_CBC_SHA") });
    return connect({ credentials: using(suite) }).then(
      () => "connected",
      (error: { code: string }) => error.code,
    );
  };
  const others = ["TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"];
  expect(await outcome(gcm)).toBe("connected");
  for (const suite of [...others, "TLS_AES_128_GCM_SHA256"]) expect(await outcome(suite)).toBe("ERR_TLS_HANDSHAKE");
  expect(() => real.host.tls.check(using(gcm, "TLS_TYPO"))).toThrow("the cipher suite TLS_TYPO is not supported");
});

const ANONYMOUS_CLIENT = `
  const { parentPort, workerData: { port, replied } } = require("node:worker_threads");
  require("node:tls")
    .connect({ host: "127.0.0.1", port, rejectUnauthorized: false })
    .on("secureConnect", () => setImmediate(() => (Atomics.store(replied, 0, 1), Atomics.notify(replied, 0))))
    .on("error", ({ code }) => parentPort.postMessage(code))
    .on("close", () => parentPort.postMessage("closed without an alert"))
    .resume();`;

test("the wait in the server's queue does not count towards the handshake's time limit", async () => {
  const queue = { wait: (begin: () => void) => void setTimeout(begin, 2100) };
  const { accepted, connect } = await dial(real, { timeoutMs: 2000, queue });
  void connect();
  expect(await accepted).toMatchObject({ isEncrypted: true });
});

test("a server that is busy until the client has replied still says why it refuses", async () => {
  const replied = new Int32Array(new SharedArrayBuffer(4));
  const queue = {
    wait: (begin: () => void) =>
      void setImmediate(() => {
        begin();
        process.nextTick(() => Atomics.wait(replied, 0, 0, 20_000));
      }),
  };
  const options = { credentials: ca.credentials(server), clientAuth: "required", timeoutMs: 20_000, queue } as const;
  const listener = await real.host.net.listen({ host: "127.0.0.1", port: 0 }, (connection) => {
    real.host.tls.accept(connection, options).catch(() => undefined);
  });
  onTestFinished(() => listener.close());
  const client = new Worker(ANONYMOUS_CLIENT, { eval: true, workerData: { port: listener.port, replied } });
  onTestFinished(async () => void (await client.terminate()));
  expect(await once(client, "message")).toEqual([expect.stringMatching(/ALERT_CERTIFICATE_REQUIRED$/)]);
});
