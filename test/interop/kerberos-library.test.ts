// @tier release
import { renameSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { answerGssapi, GssapiServer } from "../../src/host/kerberos/gssapi.ts";
import { clientOfService } from "../../src/host/kerberos/login-module.ts";
import { realHost } from "../../src/host/real/host.ts";
import { eventually, freePort } from "../support/harness/processes.ts";
import { FOREIGN_REALM, hasKdc, Kdc, REALM } from "../support/kerberos/kdc.ts";

describe.runIf(hasKdc)("the system's Kerberos library", () => {
  const { kerberos } = realHost({ logLevel: "silent" });
  let kdc: Kdc;
  const serviceOf = (principal, keytab = kdc.keytab(principal)) => ({ principal, keytab });
  const clientOf = (principal, keytab?) => clientOfService(serviceOf(principal, keytab));
  const cached = (path) => ({ ...clientOf(""), principal: undefined, source: { kind: "cache", path } });
  const target = (service = "kafka", host = "localhost") => ({ service, host, canonicalizes: "address" });

  async function logIn(client, service = "kafka", answer = answerGssapi) {
    const server = new GssapiServer(kerberos, serviceOf(`${service}/localhost`));
    const context = await kerberos.initiate(client, target(service));
    const challenge = await server.evaluate(context.token);
    return (await server.evaluate(await answer(kerberos, context, challenge.token))).principal;
  }

  beforeAll(async () => {
    kdc = await Kdc.create();
    await kdc.add(["kafka/localhost", "kafka/other.test", "rotated/localhost", "alice", "stale", "late", "skewed"]);
    await kdc.add(["brief", "renewed"], 4);
    await kdc.start();
  });
  afterAll(() => kdc.remove());

  test("logs in with a keytab on disk or in memory", async () => {
    expect(await logIn(clientOf("alice"))).toBe(`alice@${REALM}`);
    const held = kerberos.holdKeytab(await readFile(kdc.keytab("alice")));
    expect(await logIn(clientOf("alice", held))).toBe(`alice@${REALM}`);
  });

  test("refuses a replayed token, and every truncated one", async () => {
    const { token } = await kerberos.initiate(clientOf("alice"), target("kafka", "127.0.0.1"));
    const service = serviceOf("kafka/localhost");
    for (let length = 1; length < token.length; length++)
      await expect(kerberos.accept(service, token.subarray(0, length))).rejects.toMatchObject({ code: "ERR_KERBEROS" });
    await kerberos.accept(service, token);
    await expect(kerberos.accept(service, token)).rejects.toThrow("replay");
  });

  test("takes the user only from the ticket, and refuses a security layer and an unsigned answer", async () => {
    const saying = (text) =>
      logIn(clientOf("alice"), "kafka", (_, context) => kerberos.wrap(context, Buffer.from(text)));
    for (const id of ["", "alice", "kafka@localhost", "bob", "kafka", `kafka@${REALM}`, "alice@FOREIGN.TEST"])
      expect(await saying(`\x01\0\0\0${id}`)).toBe(`alice@${REALM}`);
    for (const text of ["\x04\0\0\0", "\x01"]) await expect(saying(text)).rejects.toThrow("security layer");
    for (const text of ["", "\x01\0\0\0"])
      await expect(logIn(clientOf("alice"), "kafka", async () => Buffer.from(text))).rejects.toThrow("cannot verify");
    await expect(logIn(clientOf("alice"), "kafka", async (_, __, echo) => echo)).rejects.toThrow("cannot verify");
  });

  test("names the cause of the usual mistakes", async () => {
    const fails = (work, pattern) => expect.soft(work).rejects.toThrow(pattern);
    await kdc.rotate("stale", kdc.path("elsewhere"));
    await fails(logIn(clientOf("stale")), /stale.keytab.*outdated/);
    await fails(logIn(clientOf("alice", "/missing")), "cannot read the keytab /missing");
    await fails(logIn(clientOf("bob", kdc.keytab("alice"))), "klist -k");
    await fails(logIn(cached(kdc.path("none"))), "run kinit");
    await fails(logIn(clientOf("alice", kdc.write("base64.keytab", "BQIAAAA="))), "is no keytab");
    await kdc.run("kinit", "-l", "2s", "-c", kdc.path("expired"), "-kt", kdc.keytab("alice"), "alice");
    await expect
      .poll(() => logIn(cached(kdc.path("expired"))).catch(String), { timeout: 30_000 })
      .toMatch(/expired.*renew the ticket with kinit/);
    await fails(kerberos.checkService(serviceOf("kafka/localhost", kdc.keytab("alice"))), "klist -k");
    await fails(kerberos.initiate(clientOf("alice"), target("kafka", "alias.test")), /kafka\/alias.test.*host name/);
    const { token } = await kerberos.initiate(clientOf("alice"), target("kafka", "other.test"));
    await fails(kerberos.accept(serviceOf("kafka/localhost"), token), /kafka\/other.test.*host name/);
  });

  test("follows a server's keytab when it is replaced", async () => {
    await kdc.add(["early"]);
    await logIn(clientOf("early"), "rotated");
    await kdc.rotate("rotated/localhost", kdc.path("next"));
    await expect(logIn(clientOf("alice"), "rotated")).rejects.toThrow("outdated");
    renameSync(kdc.path("next"), kdc.keytab("rotated/localhost"));
    await logIn(clientOf("alice"), "rotated");
    await expect(logIn(clientOf("early"), "rotated")).rejects.toThrow("outdated");
    kerberos.reportRefusal(clientOf("early"));
    await eventually("a new ticket", () => logIn(clientOf("early"), "rotated").catch(() => false));
    await kdc.rotate("rotated/localhost", kdc.path("next"));
    renameSync(kdc.path("next"), kdc.keytab("rotated/localhost"));
    await eventually("another new ticket within the minute", () =>
      logIn(clientOf("early"), "rotated").catch(() => kerberos.reportRefusal(clientOf("early")) ?? false),
    );
  });

  test("renews tickets by itself, from a rotated keytab and in a ticket cache", async () => {
    const cache = kdc.path("renewed.cache");
    await kdc.run("kinit", "-r", "1h", "-c", cache, "-kt", kdc.keytab("renewed"), "renewed");
    const renewal = { windowFactor: 0.3, jitter: 0, retryMs: 1000 };
    const clients = [cached(cache), clientOf("brief")].map((client) => ({ ...client, renewal }));
    for (const client of clients) await logIn(client);
    await kdc.rotate("brief");
    await eventually("the first tickets have expired", () => kdc.loginsOf("brief") > 5 && kdc.loginsOf("renewed") > 5);
    expect(await Promise.all(clients.map((client) => logIn(client)))).toEqual([`renewed@${REALM}`, `brief@${REALM}`]);
  });

  test("uses a key under another version number, but not another principal's", async () => {
    const keytab = kdc.keytab("numbered/localhost");
    for (const name of ["numbered", "neighbour"]) {
      await kdc.admin(`addprinc -pw secret -kvno 5 ${name}/localhost`);
      const script = kdc.write(
        "ktutil",
        `addent -password -p ${name}/localhost -k 1 -e aes256-cts\nsecret\nwkt ${keytab}\n`,
      );
      await kdc.run("sh", "-c", 'ktutil < "$0"', script);
    }
    const ticketFor = async (name) => (await kerberos.initiate(clientOf("alice"), target(name))).token;
    const [service, token] = [serviceOf("numbered/localhost"), await ticketFor("numbered")];
    expect(await kerberos.accept(service, token)).toMatchObject({ principal: `alice@${REALM}` });
    await expect(kerberos.accept(service, token)).rejects.toThrow("replay");
    await expect(kerberos.accept(service, await ticketFor("neighbour"))).rejects.toThrow("cannot accept");
  });

  test("follows a ticket cache that another program refreshes, also in place of a missing keytab", async () => {
    const path = kdc.path("refreshed.cache");
    await kdc.add(["refreshed"], 4);
    while (kdc.loginsOf("refreshed") < 7) {
      await kdc.run("kinit", "-c", path, "-kt", kdc.keytab("refreshed"), "refreshed");
      for (const client of [cached(path), { ...clientOf("refreshed", "/missing"), fallbackCache: { path } }])
        expect(await logIn(client)).toBe(`refreshed@${REALM}`);
    }
  });

  test("sees a correction of a krb5.conf in Java's syntax", async () => {
    await kdc.add(["corrected"]);
    const text = (await readFile(kdc.config, "utf8")).replace("[realms]", " [realms]");
    process.env["KRB5_CONFIG"] = kdc.write(
      "java.conf",
      text.replace(/kdc = 127.*/, `kdc = 127.0.0.1:${await freePort()}`),
    );
    onTestFinished(() => void (process.env["KRB5_CONFIG"] = kdc.config));
    await expect(logIn(clientOf("corrected"))).rejects.toThrow("Cannot contact any KDC");
    kdc.write("java.conf", text.replace(/kdc = (127.*)/, "kdc = $1,$1 # both"));
    await eventually("a ticket", () => logIn(clientOf("corrected")).catch(() => false));
  });

  test("Java's options name the default realm", async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("KRB5_CONFIG", kdc.config);
    vi.stubEnv("KAFKA_OPTS", `-Djava.security.krb5.realm=${FOREIGN_REALM} -Djava.security.krb5.kdc=127.0.0.1`);
    const service = serviceOf(`kafka/localhost@${REALM}`, kdc.keytab("kafka/localhost"));
    const other = realHost({ logLevel: "silent" }).kerberos;
    expect(await other.checkService(service)).toEqual({ defaultRealm: FOREIGN_REALM });
  });

  test("a silent KDC holds up neither files nor logins with a ticket", async () => {
    await logIn(clientOf("alice"));
    await kdc.add(["short/localhost"], 2);
    await logIn(clientOf("alice"), "short");
    const expiredMs = Date.now() + 3000;
    await eventually("that server's ticket has expired", () => Date.now() > expiredMs);
    kdc.signal("SIGSTOP");
    onTestFinished(() => kdc.signal("SIGCONT"));
    let ended = 0;
    const waiting = Array.from({ length: 40 }, (_, index) =>
      kerberos.initiate(clientOf("alice"), target("kafka", `${index}.test`)).catch(() => ended++),
    );
    waiting.push(kerberos.initiate(clientOf("alice"), target("short")).catch(() => ended++));
    await readFile(kdc.config);
    for (let count = 0; count < 20; count++) await logIn(clientOf("alice"));
    expect(ended).toBe(0);
    kdc.signal("SIGCONT");
    await Promise.all(waiting);
  });

  test("a dead KDC is a temporary failure, and a wrong clock is named", async () => {
    await kdc.stop();
    await expect(logIn(clientOf("late"))).rejects.toMatchObject({ code: "ERR_KERBEROS_UNAVAILABLE" });
    await kdc.start({ clockOffsetSeconds: 900 });
    await expect(logIn(clientOf("skewed"))).rejects.toThrow("a clock is wrong");
    await kdc.stop();
    await kdc.start();
    await eventually("a login", () => logIn(clientOf("late")).catch(() => false));
  });
});
