import { rootCertificates } from "node:tls";
import { describe, expect, test } from "vitest";
import { TestAuthority } from "../../../test/support/security/certificates.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { World } from "../../host/sim/world.ts";
import { zookeeperFamilies, ZooKeeperStats } from "../../kafka/broker/zookeeper-metrics.ts";
import { readBrokerConfig } from "../../kafka/config/broker-config.ts";
import { Secret } from "../../lib/config/key.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { startLoadedBroker } from "../../run/node/kafka-broker.ts";
import { startLoadedMember, startZooKeeperMember } from "../../run/node/zookeeper-member.ts";
import { ZooKeeperClient } from "../client/client.ts";
import { loadZooKeeperSecurity } from "../client/security.ts";
import { CREATOR_ACL } from "../client/operations.ts";
import { readMemberConfig } from "../config/member-config.ts";
import { ErrorCode } from "../protocol/errors.ts";
import { OpCode } from "../protocol/op-codes.ts";
import { reconfigRequest } from "../protocol/records.ts";

const [ca, otherCa] = await Promise.all([TestAuthority.create(), TestAuthority.create("Other")]);
const [member, ada, stranger, joiner] = await Promise.all([
  ca.issue("CN=member", ["m1", "m2", "m3"]),
  ca.issue("CN=ada", ["laptop"]),
  otherCa.issue("CN=member", ["m1", "m2", "m3"]),
  ca.issue("CN=joiner", ["m4"]),
]);

const jaas = (password) => `
Server { D required user_ada="a" user_bob="b" user_root="r"; };
Client { D required username=ada password="${password === "q" ? "a" : password}"; };
QuorumServer { D required user_peer="q"; };
QuorumLearner { D required username=peer password="${password}"; };`;
const FILES = {
  "/ca.pem": ca.root.certificate,
  "/member.pem": member.key + member.certificate,
  "/ada.pem": ada.key + ada.certificate,
  "/stranger.pem": stranger.key + stranger.certificate,
  "/joiner.pem": joiner.key + joiner.certificate,
  "/jaas": jaas("q"),
  "/wrong.jaas": jaas("x"),
  "/ticket.jaas": "Client { com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true; };",
  "/public.pem": rootCertificates.join("\n"),
  "/kerberos.jaas": "Server { com.sun.security.auth.module.Krb5LoginModule required; };",
};

const stores = (prefix, own = "/member.pem") =>
  `${prefix}.keyStore.location=${own}\n${prefix}.trustStore.location=/ca.pem\n`;
const JAAS = "java.security.auth.login.config=/jaas\n";
const TLS_PORT = `secureClientPort=2281\n${stores("ssl")}`;
const SERVERS = "initLimit=10\nsyncLimit=4\nserver.1=m1:2888:3888\nserver.2=m2:2888:3888\nserver.3=m3:2888:3888\n";
const QUORUM_TLS = `sslQuorum=true\n${stores("ssl.quorum")}`;
const SASL_STEPS = ["enableSasl", "learnerRequireSasl", "serverRequireSasl"].map((key) => `quorum.auth.${key}=true\n`);
const QUORUM_SASL = JAAS + SASL_STEPS.join("");

class Site {
  world = new World({ seed: 5, expected: () => false });
  nodes = new Map();
  members = new Map();

  /** A running machine that has the files. */
  host(name) {
    if (!this.nodes.has(name)) this.nodes.set(name, this.world.addNode(name));
    const node = this.nodes.get(name);
    const host = node.up ? node.host : node.start();
    const readFile = async (path, ...rest) =>
      path in FILES ? Buffer.from(FILES[path]) : host.disk.readFile(path, ...rest);
    const disk = new Proxy(host.disk, {
      get: (target, key) =>
        key === "readFile" ? readFile : typeof target[key] === "function" ? target[key].bind(target) : target[key],
    });
    return { ...host, disk };
  }

  async start(id, settings) {
    const main = parseProperties(`dataDir=/zk\nclientPort=2181\ntickTime=500\npreAllocSize=64\n${settings}`, "zoo.cfg");
    const reading = readMemberConfig({ main, origin: "zoo.cfg", myId: String(id), dynamic: undefined });
    expect(reading.warnings).toEqual([]);
    if (this.members.has(id)) await this.world.settle(this.members.get(id).close());
    this.members.set(id, await this.world.settle(startLoadedMember(this.host(`m${id}`), reading)));
  }

  serving() {
    return [...this.members].filter(([, each]) => each.unready === undefined).map(([id]) => id);
  }

  async until(condition) {
    await this.world.run({ until: condition, withinMs: 30_000 });
  }

  async pass(ms) {
    await this.world.settle(new Promise((resolve) => this.host("laptop").timers.after(ms, resolve)));
  }

  client(connect, security) {
    const client = new ZooKeeperClient(this.host("laptop"), { connect, sessionTimeoutMs: 8000, security });
    client.start();
    return client;
  }

  async code(request) {
    return (await this.world.settle(request)).code ?? ErrorCode.ok;
  }
}

const login = (user, password) => ({ sasl: { user, password: new Secret(password) } });
const tls = (own) => ({ tls: { credentials: ca.credentials(own), verifiesHostName: true } });

describe("clients", () => {
  test("a znode is only for the SASL user or the certificate that created it, and for the superusers", async () => {
    const site = new Site();
    await site.start(1, `${JAAS}${TLS_PORT}superUser=root\nX509AuthenticationProvider.superUser=CN=member`);
    const clients = {
      ada: site.client("m1:2181", login("ada", "a")),
      bob: site.client("m1:2181", login("bob", "b")),
      certified: site.client("m1:2281", tls(ada)),
      anonymous: site.client("m1:2181"),
      root: site.client("m1:2181", login("root", "r")),
      certifiedRoot: site.client("m1:2281", tls(member)),
    };
    for (const [owner, id] of Object.entries({
      ada: { scheme: "sasl", id: "ada" },
      certified: { scheme: "x509", id: "CN=ada" },
    })) {
      expect(await site.code(clients[owner].create(`/${owner}`, null, { acl: CREATOR_ACL }))).toBe(ErrorCode.ok);
      expect((await site.world.settle(clients[owner].getACL(`/${owner}`))).value.acl).toEqual([{ perms: 31, id }]);
      const allowed = [];
      for (const [name, client] of Object.entries(clients))
        if ((await site.code(client.getData(`/${owner}`))) === ErrorCode.ok) allowed.push(name);
      expect(allowed).toEqual([owner, "root", "certifiedRoot"]);
    }
  });

  test.each([
    ["a wrong password", JAAS, login("ada", "x"), "wrong user name or password"],
    ["a login at a member without users", "", login("ada", "a"), "has no SASL users"],
    ["no login where one is required", `${JAAS}sessionRequireClientSASLAuth=true`, {}, "requires SASL"],
  ])("%s ends the client, which says why", async (_name, settings, security, reason) => {
    const site = new Site();
    await site.start(1, settings);
    const client = site.client("m1:2181", security);
    const stats = new ZooKeeperStats();
    client.listen(stats);
    expect(await site.code(client.create("/a", null))).toBe(ErrorCode.authFailed);
    expect(zookeeperFamilies(stats, site.host("laptop").clock).flatMap((family) => [...family.lines()])).toContain(
      "kafka_server_sessionexpirelistener_zookeeperauthfailures_total 1",
    );
    expect(client.failures).toContain(reason);
    expect(client.hasTlsFailure).toBe(false);
    const witness = site.client("m1:2181", settings === "" ? {} : login("ada", "a"));
    expect(await site.code(witness.exists("/a"))).toBe(ErrorCode.noNode);
  });

  test.each([
    ["no certificate", tls(undefined)],
    ["an untrusted certificate", tls(stranger)],
    ["plaintext", {}],
  ])("the secure port gives no session for %s", async (_name, security) => {
    const site = new Site();
    await site.start(1, TLS_PORT);
    const client = site.client("m1:2281", security);
    await site.pass(3000);
    expect([client.session, client.failures]).toEqual([undefined, expect.stringContaining("TLS")]);
    expect(client.hasTlsFailure).toBe(true);
  });

  test("a unified port serves both kinds", async () => {
    const site = new Site();
    await site.start(1, `client.portUnification=true\n${stores("ssl")}`);
    expect(await site.code(site.client("m1:2181", tls(ada)).create("/a", null, { acl: CREATOR_ACL }))).toBe(
      ErrorCode.ok,
    );
    expect(await site.code(site.client("m1:2181").getData("/a"))).toBe(ErrorCode.noAuth);
  });
});

describe("members", () => {
  test("a session keeps its identity and its watches while each member of a secured ensemble is killed", async () => {
    const site = new Site();
    const settings = `${SERVERS}${QUORUM_TLS}${QUORUM_SASL}${TLS_PORT}sessionRequireClientSASLAuth=true`;
    for (const id of [1, 2, 3]) await site.start(id, settings);
    const client = site.client("m1:2281,m2:2281,m3:2281", { ...tls(ada), ...login("ada", "a") });
    expect(await site.code(client.create("/a", null, { acl: CREATOR_ACL }))).toBe(ErrorCode.ok);
    const { id: session } = client.session;
    for (const id of [3, 2, 1]) {
      let fired = false;
      await site.code(client.getData("/a", () => (fired = true)));
      site.nodes.get(`m${id}`).kill();
      site.members.delete(id);
      expect(await site.code(client.setData("/a", Buffer.of(id)))).toBe(ErrorCode.ok);
      await site.start(id, settings);
      await site.until(() => fired && site.serving().length === 3);
    }
    expect(client.session.id).toBe(session);
  });

  test.each([
    ["no SASL", QUORUM_SASL, ""],
    ["a wrong password", QUORUM_SASL, QUORUM_SASL.replace("/jaas", "/wrong.jaas")],
    ["plaintext", QUORUM_TLS, ""],
    ["an untrusted certificate", QUORUM_TLS, `sslQuorum=true\n${stores("ssl.quorum", "/stranger.pem")}`],
    ["a client's certificate", QUORUM_TLS, `sslQuorum=true\n${stores("ssl.quorum", "/ada.pem")}`],
  ])("a peer with %s neither makes a quorum nor joins one", async (_name, secured, intruder) => {
    const site = new Site();
    await site.start(3, SERVERS + intruder);
    await site.start(1, SERVERS + secured);
    await site.pass(5000);
    expect(site.serving()).toEqual([]);
    await site.start(2, SERVERS + secured);
    await site.pass(10_000);
    expect(site.serving()).toEqual([1, 2]);
  });

  const unified = `portUnification=true\n${stores("ssl.quorum")}`;
  test.each([
    ["SASL", [1, 2, 3].map((count) => JAAS + SASL_STEPS.slice(0, count).join(""))],
    ["TLS", [unified, `${unified}sslQuorum=true`, QUORUM_TLS]],
  ])("%s is introduced by three rolling restarts", async (_name, steps) => {
    const site = new Site();
    for (const id of [1, 2, 3]) await site.start(id, SERVERS);
    for (const step of steps)
      for (const id of [1, 2, 3]) {
        await site.start(id, SERVERS + step);
        await site.until(() => site.serving().length === 3);
      }
    expect(await site.code(site.client("m1:2181").create("/a", null))).toBe(ErrorCode.ok);
  });

  test("with TLS and SASL, a reconfig admits a member whose certificate is for its new server line", async () => {
    const site = new Site();
    const line = "server.4=m4:2888:3888;2181";
    for (const id of [1, 2, 3, 4]) {
      const host = site.host(`m${id}`);
      const own = id === 4 ? `${line}\n${stores("ssl.quorum", "/joiner.pem")}` : "";
      const settings =
        "dataDir=/\nclientPort=2181\ntickTime=500\npreAllocSize=64\nreconfigEnabled=true\nsuperUser=root\n";
      await site.world.settle(replaceTextFile(host.disk, "/", "myid", String(id)));
      await site.world.settle(
        replaceTextFile(host.disk, "/", "z", settings + SERVERS + QUORUM_TLS + QUORUM_SASL + own),
      );
      site.members.set(id, await site.world.settle(startZooKeeperMember(host, "/z")));
    }
    await site.pass(3000);
    expect(site.serving()).toEqual([1, 2, 3]);
    const change = (user, password, joiningServers, leavingServers) => {
      const body = reconfigRequest.encode({ joiningServers, leavingServers, newMembers: null, curConfigId: -1 });
      return site.code(
        site.client("m1:2181", login(user, password)).send(
          OpCode.reconfig,
          "/",
          () => body,
          () => null,
        ),
      );
    };
    expect(await change("ada", "a", line, null)).toBe(ErrorCode.noAuth);
    expect(await change("root", "r", line, null)).toBe(ErrorCode.ok);
    await site.until(() => site.serving().length === 4);
    expect(await change("root", "r", null, "2,3")).toBe(ErrorCode.ok);
    expect(await site.code(site.client("m4:2181").create("/a", null))).toBe(ErrorCode.ok);
  });

  test.each([
    ["secureClientPort=2281", "requires ssl.keyStore.location"],
    ["secureClientPort=2281\nssl.keyStore.location=/member.pem", "requires ssl.trustStore.location"],
    [`${SERVERS}sslQuorum=true\nssl.quorum.keyStore.location=/member.pem`, "requires ssl.quorum.trustStore.location"],
    [`${TLS_PORT}ssl.trustStore.location=/public.pem`, "public authorities, so anyone could get a certificate"],
    [`${SERVERS}${QUORUM_TLS}ssl.quorum.trustStore.location=/public.pem`, "set ssl.quorum.trustStore.location to"],
    [`${TLS_PORT}ssl.crl=true`, "not checked for revocation"],
    [`${TLS_PORT}ssl.authProvider=mine`, "only x509 is supported"],
    [`${TLS_PORT}ssl.keyStore.location=/none`, "ssl.keyStore.location (/none): the file can't be read"],
    ["sessionRequireClientSASLAuth=true", "needs the JAAS section Server"],
    ["java.security.auth.login.config=/kerberos.jaas", "a Kerberos server needs useKeyTab=true"],
    ["enforce.auth.enabled=true", "use sessionRequireClientSASLAuth"],
    [SERVERS + SASL_STEPS[0], "needs the JAAS section QuorumServer"],
    [SERVERS + JAAS + SASL_STEPS[0] + SASL_STEPS[2], "requires quorum.auth.learnerRequireSasl=true"],
  ])("%j stops the start", async (settings, message) => {
    await expect(new Site().start(1, settings)).rejects.toThrow(message);
  });
});

test("a client refuses to do without the JAAS section that its properties name", async () => {
  const site = new Site();
  const properties = parseProperties("odradek.zookeeper.jaas.section=Sorce", "client.properties");
  const environment = { KAFKA_OPTS: "-Djava.security.auth.login.config=/jaas" };
  await expect(site.world.settle(loadZooKeeperSecurity(site.host("b"), properties, environment))).rejects.toThrow(
    "/jaas has no section Sorce",
  );
});

describe("brokers", () => {
  const OVER_TLS =
    "zookeeper.connect=m1:2281/k\nzookeeper.ssl.client.enable=true\n" +
    "zookeeper.ssl.keystore.location=/ada.pem\nzookeeper.ssl.truststore.location=/ca.pem";

  async function startBroker(site, settings, jaasFile) {
    const text = `broker.id=1\nlisteners=PLAINTEXT://b:9092\nzookeeper.connect=m1:2181/k\nzookeeper.set.acl=true\n${settings}`;
    const properties = parseProperties(text, "server.properties");
    const environment = jaasFile === undefined ? {} : { KAFKA_OPTS: `-Djava.security.auth.login.config=${jaasFile}` };
    const loaded = { ...readBrokerConfig(properties, "server.properties"), static: properties, environment };
    return site.world.settle(startLoadedBroker(site.host("b"), loaded));
  }

  test.each([
    ["SASL", "", "/jaas"],
    ["a certificate", OVER_TLS, undefined],
  ])(
    "with %s and zookeeper.set.acl, others can change no znode and read no credential",
    async (_name, settings, file) => {
      const site = new Site();
      await site.start(1, JAAS + TLS_PORT);
      await startBroker(site, settings, file);
      await site.pass(1000);
      const other = site.client("m1:2181/k", login("bob", "b"));
      const found = { writable: [], unreadable: [] };
      const paths = ["/"];
      for (const path of paths) {
        if ((await site.code(other.setData(path, null))) !== ErrorCode.noAuth) found.writable.push(path);
        const listed = await site.world.settle(other.getChildren(path));
        if (listed.ok) paths.push(...listed.value.children.map((name) => `${path === "/" ? "" : path}/${name}`));
        else found.unreadable.push(path);
      }
      expect(paths).toEqual(
        expect.arrayContaining(["/brokers/ids/1", "/controller", "/controller_epoch", "/cluster/id"]),
      );
      expect([found.writable, found.unreadable.toSorted((a, b) => a.localeCompare(b))]).toEqual([
        ["/consumers"],
        ["/config/brokers", "/config/users"],
      ]);
    },
  );

  test.each([
    [undefined, "this broker does not authenticate to ZooKeeper"],
    ["/wrong.jaas", "ZooKeeper refused this broker: m1:2181: SASL authentication failed: wrong user name or password"],
    ["/ticket.jaas", "this broker cannot log in to ZooKeeper"],
  ])("the JAAS file %s stops the start", async (file, message) => {
    const site = new Site();
    await site.start(1, JAAS);
    await expect(startBroker(site, "", file)).rejects.toThrow(message);
  });

  test("without zookeeper.set.acl, a broker that can get no ticket starts without a login", async () => {
    const site = new Site();
    await site.start(1, "");
    await startBroker(site, "zookeeper.set.acl=false", "/ticket.jaas");
    expect(await site.code(site.client("m1:2181/k").getData("/brokers/ids/1"))).toBe(ErrorCode.ok);
  });
});
