// @tier release
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { chmodSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { clientOfService, targetOfService } from "../../src/host/kerberos/login-module.ts";
import { freePort } from "../support/harness/processes.ts";
import { condaLibrary } from "../support/kerberos/builds.ts";
import { FOREIGN_REALM, hasKdc, Kdc, REALM } from "../support/kerberos/kdc.ts";
import { hasNamespaces, probe, startHungKdc, startSite, WITHOUT_PRIVILEGES } from "../support/kerberos/site.ts";

const SERVER = "kafka/localhost";
const OTHER_SERVER = "other/localhost";
const FOREIGNER = `visitor@${FOREIGN_REALM}`;
const LOGGED_IN = `${SERVER}@${REALM}`;
const ONLY_TCP = "udp_preference_limit = 1";
/** Its version, 1.22, repeats a login that the primary KDC has refused, instead of one that a replica has. */
const isCondaLibrary = hasKdc && process.env["LD_LIBRARY_PATH"] === ((await condaLibrary()) ?? "none");

/** Each login is in a new process, as that of a command. */
describe.runIf(hasKdc)("a realm's KDCs", () => {
  let kdc: Kdc;
  let count = 0;
  const lineOf = ({ port }) => `kdc = 127.0.0.1:${port}\n`;
  /** The library tells the primary KDC from the others by its host alone. */
  const primaryLineOf = ({ port }) => `kdc = localhost:${port}\n`;
  const realm = (lines, name = REALM) => `[realms]\n${name} = {\n${lines}\n}\n`;

  function requestOf(own = kdc, server = SERVER) {
    const service = own.service(server);
    return { kind: "logIn", client: clientOfService(service), target: targetOfService(service), service };
  }

  /** `text` continues the section [libdefaults]. */
  function logIn(text, { requests = [requestOf()], launcher = [], env = {} } = {}) {
    const defaults = `[libdefaults]\ndefault_realm = ${REALM}\ndns_canonicalize_hostname = false\ndns_lookup_realm = false`;
    const KRB5_CONFIG = kdc.write(`${++count}.conf`, `${defaults}\n${text}\n`);
    return probe(requests, { launcher, env: { ...env, KRB5_CONFIG } });
  }

  const logInWithoutDns = (text, options?) => logIn(`dns_lookup_kdc = false\n${text}`, options);

  async function anotherKdc(principals, kdcDefaults?) {
    const other = await Kdc.create(undefined, kdcDefaults);
    onTestFinished(() => other.remove());
    await other.add(principals);
    return other;
  }

  /** Accepts connections and datagrams, and never responds. */
  async function hungKdc() {
    const [port, sockets] = [await freePort(), []];
    const tcp = createServer((socket) => sockets.push(socket.on("error", () => undefined))).listen(port, "127.0.0.1");
    const udp = createSocket("udp4").bind(port, "127.0.0.1");
    await Promise.all([once(tcp, "listening"), once(udp, "listening")]);
    onTestFinished(() => {
      for (const socket of sockets) socket.destroy();
      tcp.close();
      udp.close();
    });
    return { line: lineOf({ port }), sockets };
  }

  /** Forwards the datagrams for which `passes` is true. */
  async function relay(passes, kdcPort = kdc.port) {
    const [port, front] = [await freePort(), createSocket("udp4")];
    const sockets = [front];
    front.on("message", (request, from) => {
      if (!passes()) return;
      const back = createSocket("udp4").on("message", (reply) => front.send(reply, from.port, from.address));
      sockets.push(back);
      back.send(request, kdcPort, "127.0.0.1");
    });
    await once(front.bind(port, "127.0.0.1"), "listening");
    onTestFinished(() => {
      for (const socket of sockets) socket.close();
    });
    return lineOf({ port });
  }

  beforeAll(async () => {
    kdc = await Kdc.create();
    await kdc.add([SERVER, OTHER_SERVER, FOREIGNER]);
    await kdc.start();
  });
  afterAll(() => kdc.remove());

  test.each([ONLY_TCP, "", `${ONLY_TCP}\nrequest_timeout = 1`])(
    "the second is asked if the first hangs, with %j",
    async (settings) => {
      const { line } = await hungKdc();
      expect(await logInWithoutDns(`${settings}\n${realm(line + lineOf(kdc))}`)).toEqual([LOGGED_IN]);
    },
  );

  test("later requests begin with the KDC that has responded", async () => {
    const hung = [await hungKdc(), await hungKdc()];
    const lines = hung.map(({ line }) => line).join("") + lineOf(kdc);
    const requests = [requestOf(), { ...requestOf(kdc, OTHER_SERVER), client: requestOf().client }];
    expect(await logInWithoutDns(`${ONLY_TCP}\n${realm(lines)}`, { requests })).toEqual([LOGGED_IN, LOGGED_IN]);
    expect(hung[0].sockets).toHaveLength(1);
  });

  test("a client of another realm gets past a hung KDC of the server's", async () => {
    const { line } = await hungKdc();
    const text = `${ONLY_TCP}\n${realm(line + lineOf(kdc))}${realm(lineOf(kdc), FOREIGN_REALM)}`;
    const requests = [{ ...requestOf(), client: clientOfService(kdc.service(FOREIGNER)) }];
    expect(await logInWithoutDns(text, { requests })).toEqual([FOREIGNER]);
  });

  test("a login fails for the time being if all hang", async () => {
    const { line } = await hungKdc();
    expect(await logInWithoutDns(realm(line))).toEqual([
      expect.stringContaining(`no Kerberos ticket for ${SERVER} within 10 s: check that the KDC`),
    ]);
  });

  test("a lost datagram is sent again", async () => {
    let received = 0;
    expect(await logInWithoutDns(realm(await relay(() => ++received > 1)))).toEqual([LOGGED_IN]);
  });

  test("a read-only ticket cache gets past a hung KDC at each login", async () => {
    const path = kdc.path("read-only.cache");
    await kdc.run("kinit", "-c", path, "-kt", kdc.keytab(SERVER), SERVER);
    chmodSync(path, 0o400);
    const { line } = await hungKdc();
    const client = { ...clientOfService({ principal: SERVER }), source: { kind: "cache", path } };
    const [request, before] = [{ ...requestOf(), client }, readFileSync(path)];
    const options = { requests: [request, request], launcher: WITHOUT_PRIVILEGES };
    expect(await logInWithoutDns(`${ONLY_TCP}\n${realm(line + lineOf(kdc))}`, options)).toEqual([LOGGED_IN, LOGGED_IN]);
    expect(readFileSync(path)).toEqual(before);
  });

  test("a ticket that has left the cache is fetched past a hung KDC", async () => {
    const path = kdc.path("replaced.cache");
    const kinit = ["kinit", "-c", path, "-kt", kdc.keytab(SERVER), SERVER];
    await kdc.run("env", ...kinit);
    const { line } = await hungKdc();
    const request = { ...requestOf(), client: { ...clientOfService({}), source: { kind: "cache", path } } };
    const requests = [request, { kind: "run", command: kinit, env: kdc.toolEnvironment }, request];
    const text = `${ONLY_TCP}\n${realm(line + lineOf(kdc))}`;
    expect(await logInWithoutDns(text, { requests })).toEqual([LOGGED_IN, "", LOGGED_IN]);
  });

  test("a reply that is too large for UDP is fetched over TCP, also past a hung KDC", async () => {
    const terse = await anotherKdc([SERVER], "kdc_max_dgram_reply_size = 200");
    await terse.admin(`modprinc +requires_preauth ${SERVER}`);
    await terse.start();
    const { line } = await hungKdc();
    expect(await logInWithoutDns(realm(line + lineOf(terse)), { requests: [requestOf(terse)] })).toEqual([LOGGED_IN]);
  });

  test.skipIf(isCondaLibrary)("a login that a stale KDC refuses is repeated at the primary one", async () => {
    const stale = await anotherKdc([]);
    await stale.start();
    // The stale KDC can't read the primary's ticket, so only the login itself succeeds.
    expect(await logInWithoutDns(realm(`${lineOf(stale)}master_${primaryLineOf(kdc)}`))).toEqual([
      expect.stringContaining("cannot get a ticket for"),
    ]);
  });

  test("an outdated keytab is tried at most twice, however many KDCs there are", async () => {
    const own = await anotherKdc([SERVER, "marker"]);
    await own.admin(`modprinc +requires_preauth ${SERVER}`);
    await own.rotate(SERVER, own.path("elsewhere"));
    await own.start();
    const [primary, replica] = [primaryLineOf(own), await relay(() => true, own.port)];
    for (const lines of [primary + replica, replica + primary])
      expect(await logInWithoutDns(realm(`${lines}master_${primary}`), { requests: [requestOf(own)] })).toEqual([
        expect.stringContaining("Preauthentication failed"),
      ]);
    await own.run("kinit", "-kt", own.keytab("marker"), "marker");
    await expect.poll(() => own.loginsOf("marker")).toBe(1);
    // One of the two logins is repeated at the primary KDC.
    expect(own.failedLogins).toBe(1 + 2);
  });

  describe.runIf(hasNamespaces)("in the DNS", () => {
    const ADDRESS = ["kdc.site.test", "A", "127.0.0.1"];
    const serviceRecords = (text) => ["udp", "tcp"].map((one) => [`_kerberos._${one}.${REALM}`, "SRV", text]);

    async function siteWith(records, hosts = []) {
      const launcher = await startSite(hosts, [ADDRESS, ...records]);
      await kdc.start({ launcher });
      return launcher;
    }

    test("URI records take precedence over SRV records", async () => {
      const launcher = await siteWith([
        [`_kerberos.${REALM}`, "URI", `krb5srv:m:tcp:kdc.site.test:${kdc.port}`],
        ...serviceRecords("0 89 kdc.site.test"),
      ]);
      await startHungKdc(launcher, "127.0.0.1", 89);
      expect(await logIn("", { launcher })).toEqual([LOGGED_IN]);
    });

    test("a KDC may have only an SRV record for UDP", async () => {
      const [udp, tcp] = [serviceRecords(`0 ${kdc.port} kdc.site.test`)[0], serviceRecords("0 89 kdc.site.test")[1]];
      const launcher = await siteWith([udp, tcp]);
      await startHungKdc(launcher, "127.0.0.1", 89);
      expect(await logIn("", { launcher })).toEqual([LOGGED_IN]);
    });

    test.each([
      ["the only KDC", []],
      ["the KDC after a hung one", serviceRecords("1 89 kdc.site.test")],
    ])("the search list does not apply to the name of %s", async (_, first) => {
      const decoy = ["kdc.site.test.site.test", "A", "127.0.1.1"];
      const launcher = await siteWith([decoy, ...serviceRecords(`2 ${kdc.port} kdc.site.test`), ...first]);
      await startHungKdc(launcher, "127.0.0.1", 89);
      await startHungKdc(launcher, "127.0.1.1", kdc.port);
      expect(await logIn(ONLY_TCP, { launcher, env: { RES_OPTIONS: "ndots:5" } })).toEqual([LOGGED_IN]);
    });

    test("a name's second address is asked if the first hangs", async () => {
      const launcher = await siteWith([], ["::1 both.site.test", "127.0.0.1 both.site.test"]);
      await startHungKdc(launcher, "::1", kdc.port);
      const text = `${ONLY_TCP}\n${realm(`kdc = both.site.test:${kdc.port}`)}`;
      expect(await logIn(text, { launcher })).toEqual([LOGGED_IN]);
    });
  });
});
