// @tier release
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import {
  clientOfService,
  KERBEROS_MODULE,
  kerberosClientOf,
  targetOfService,
} from "../../src/host/kerberos/login-module.ts";
import { redirecting } from "../../src/host/real/http/redirects.ts";
import { RealKerberos } from "../../src/host/real/kerberos/kerberos.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { clientSasl } from "../../src/kafka/client/connection/sasl-login.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { parseLoginModule } from "../../src/lib/java/jaas.ts";
import { loadZooKeeperSecurity } from "../../src/zookeeper/client/security.ts";
import { apacheKafkaClassPath, mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";
import { IS_FULL } from "../support/harness/iterations.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { freePort, run, ServerProcess } from "../support/harness/processes.ts";
import {
  BROKER,
  host,
  javaLogin,
  kerberizedCluster,
  librdkafkaLogin,
  linesOf,
  securityOf,
} from "../support/kerberos/cluster.ts";
import { FOREIGN_REALM, hasKdc, Kdc } from "../support/kerberos/kdc.ts";
import { TestAuthority } from "../support/security/certificates.ts";
import { valueOf, withClient } from "../support/zookeeper/zookeeper-clients.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const clientClassPath = await mavenClassPath("kafka-clients-4.4.0", ["org.apache.kafka:kafka-clients:4.4.0"]);
const ODRADEK = join(packageRoot, "bin/odradek");
const FOREIGNER = `admin@${FOREIGN_REALM}`;
const LARGE = "large";

describe.runIf(hasKdc && classPath !== undefined && clientClassPath !== undefined)("Kerberos", () => {
  let kdc, cluster, ensemble, odradek, connection, broker, tlsPort, ca;
  const connect = (security) =>
    BrokerConnection.connect(host, {
      host: "127.0.0.1",
      port: broker.port,
      clientId: "test",
      connectTimeoutMs: 20_000,
      requestTimeoutMs: 20_000,
      security,
    });
  // The large ticket needs SPAKE, whose plug-in not every build has. So kinit gets it.
  const moduleOf = (principal) =>
    principal === LARGE
      ? `${KERBEROS_MODULE} required useTicketCache=true ticketCache="${kdc.path("large.cache")}";`
      : kdc.module(principal);
  const logIn = async (principal) =>
    (
      await connect(await securityOf({ ...javaLogin(kdc, principal), "sasl.jaas.config": moduleOf(principal) }))
    ).close();
  const ticketOf = (principal) =>
    host.kerberos.initiate(
      clientOfService({ principal, keytab: kdc.keytab(principal) }),
      targetOfService({ principal: BROKER }),
    );

  beforeAll(async () => {
    [kdc, ca, tlsPort] = [await Kdc.create(), await TestAuthority.create(), await freePort()];
    await kdc.add([FOREIGNER, LARGE]);
    await kdc.admin(`modprinc +requires_preauth ${LARGE}`);
    ({ cluster, ensemble, odradek, connection } = await kerberizedCluster(kdc, {
      members: ["odradek", "apache-3.5.9", "odradek"],
      brokers: ["odradek"],
      classPath,
      settings: {
        ...ca.properties(await ca.issue("CN=node", ["localhost"])),
        "min.insync.replicas": 1,
        "offsets.topic.replication.factor": 1,
        "connection.failed.authentication.delay.ms": 0,
        "listener.name.sasl_ssl.gssapi.connections.max.reauth.ms": 1500,
      },
    }));
    await kdc.run("kinit", "-c", kdc.path("large.cache"), "-kt", kdc.keytab(LARGE), LARGE);
    broker = cluster.broker(1);
    await broker.start({ listeners: `SASL_PLAINTEXT://localhost:${broker.port},SASL_SSL://localhost:${tlsPort}` });
    await cluster.createTopic("logins", 1);
    await odradek("acls add --principal alice --producer --topic logins");
  });
  afterAll(async () => {
    await cluster?.close();
    await kdc.remove();
  });

  test("Java's client logs in, also with TLS and re-authentication, but not from a foreign realm", async () => {
    const plain = { "bootstrap.servers": broker.bootstrap, "enable.idempotence": false, retries: 0, records: 1 };
    const tls = { ...ca.properties(), "bootstrap.servers": `localhost:${tlsPort}`, "security.protocol": "SASL_SSL" };
    const logins = [
      { ...plain, ...javaLogin(kdc, "alice") },
      { ...plain, ...javaLogin(kdc, "alice"), ...tls, records: 10 },
      { ...plain, ...javaLogin(kdc, FOREIGNER) },
    ];
    const input = logins.map((login) => linesOf(login).join("\t")).join("\n");
    const { stdout, stderr } = await run(
      JAVA,
      jvm(clientClassPath, join(packageRoot, "test/support/sasl/Logins.java")),
      { input, timeoutMs: 90_000 },
    );
    expect(stdout + stderr.slice(-2000)).toMatch(
      /^ok\nok\nSaslAuthenticationException: .*gives no user for admin@FOREIGN/,
    );
  });

  test("kcat logs in, also with TLS, and as for Kafka 0.10 and 0.9", async () => {
    const old = (version) => ({ "api.version.request": false, "broker.version.fallback": version });
    const tls = { "security.protocol": "SASL_SSL", "ssl.ca.location": kdc.write("ca.pem", ca.root.certificate) };
    for (const more of [{}, tls, old("0.10.0.0"), old("0.9.0.1")]) {
      const options = linesOf({ ...librdkafkaLogin(kdc, "alice"), ...more }).flatMap((line) => ["-X", line]);
      const address = `localhost:${more === tls ? tlsPort : broker.port}`;
      const finished = await run("kcat", ["-b", address, ...options, "-P", "-t", "logins"], {
        input: "kcat\n",
        env: kdc.toolEnvironment,
      });
      expect(finished).toMatchObject({ code: 0 });
    }
    expect((await odradek("consume logins --from-beginning --max 15")).match(/kcat/g)).toHaveLength(4);
  });

  test("our client takes librdkafka's properties, with a keytab or the default ticket cache", async () => {
    await kdc.run("kinit", "-kt", kdc.keytab("alice"), "alice");
    for (const login of [
      librdkafkaLogin(kdc, "alice"),
      { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanisms": "GSSAPI" },
    ])
      await expect(connect(await securityOf(login)).then((opened) => opened.close())).resolves.toBeUndefined();
  });

  test("client.dns.lookup makes our client try the canonical name of a bootstrap server, and then the given one", async () => {
    const canonicalNames = vi.spyOn(host.kerberos, "canonicalNames");
    onTestFinished(() => canonicalNames.mockRestore());
    const net = redirecting(host.net, () => `alias.test:${broker.port} 127.0.0.1 ${broker.port}`);
    const brokersAt = async (given, canonical, lookup = "resolve_canonical_bootstrap_servers_only") => {
      canonicalNames.mockResolvedValue([canonical]);
      const client = new KafkaClient({
        host: { ...host, net },
        bootstrap: [{ host: given, port: broker.port }],
        clientId: "test",
        requestTimeoutMs: 20_000,
        random: host.random,
        security: await securityOf({ ...javaLogin(kdc, "alice"), "client.dns.lookup": lookup }),
      });
      onTestFinished(() => client.close());
      return (await client.metadata([])).brokers;
    };
    await expect(brokersAt("alias.test", "localhost", "use_all_dns_ips")).rejects.toThrow("kafka/alias.test");
    expect(await brokersAt("alias.test", "localhost")).toHaveLength(1);
    expect(await brokersAt("localhost", "alias.test")).toHaveLength(1);
  });

  test("a broker admits a large ticket", async () => {
    const client = kerberosClientOf(parseLoginModule(moduleOf(LARGE), "test").options, "test");
    const { token } = await host.kerberos.initiate(client, targetOfService({ principal: BROKER }));
    expect(token.length).toBeGreaterThan(48_000);
    await logIn(LARGE);
  });

  test.each([1, 2])("member %i names clients by ZooKeeper's rules", async (id) => {
    const initiate = vi.spyOn(RealKerberos.prototype, "initiate");
    onTestFinished(() => initiate.mockRestore());
    for (const [index, [principal, name]] of [
      [BROKER, "kafka"],
      [FOREIGNER, FOREIGNER],
      [LARGE, LARGE],
    ].entries()) {
      const jaas = kdc.write("client.conf", `Client { ${moduleOf(principal)} };`);
      const security = await loadZooKeeperSecurity(host, new Map(), {
        KAFKA_OPTS: `-Djava.security.auth.login.config=${jaas}`,
      });
      const ownerOfNewNode = async (client) => {
        const path = `/owned-${id}-${index}`;
        await valueOf(client.create(path, null, { acl: [{ perms: 31, id: { scheme: "auth", id: "" } }] }));
        return JSON.stringify((await valueOf(client.getACL(path))).acl);
      };
      expect(await withClient(ensemble.connect(id), ownerOfNewNode, { security })).toContain(`"sasl","id":"${name}"`);
    }
    // One name may stand for several members, so the ticket must be for the address of the connection.
    expect(initiate).toHaveBeenCalledWith(
      expect.anything(),
      expect.objectContaining({ service: "zookeeper", address: "127.0.0.1" }),
    );
  });

  test("Apache's ZooKeeper client logs in at our member", async () => {
    const command = ["-server", ensemble.connect(1), "create", "/kafka/config/users/java"];
    const { stderr } = await run(JAVA, [...jvm(classPath, "org.apache.zookeeper.ZooKeeperMain"), ...command]);
    expect(stderr).toContain("Created /kafka/config/users/java");
  });

  test("a backup, the registry and the console log in", async () => {
    await odradek(`backup ${kdc.path("backup")} --zookeeper ${cluster.zookeeper}`);
    const serve = async (...command) => {
      const server = new ServerProcess(ODRADEK, [
        ...command,
        "--json",
        "--port",
        String(await freePort()),
        ...connection,
      ]);
      onTestFinished(() => server.stop());
      const ready = /^\{"(?:registry|console)".*$/m;
      await expect.poll(() => server.output, { timeout: 30_000 }).toMatch(ready);
      return JSON.parse(ready.exec(server.output)[0]);
    };
    const { registry } = await serve("registry", "--anonymous", "read");
    expect(await (await fetch(`${registry}/subjects`)).json()).toEqual([]);
    const { console: url, consoleTokenFile } = await serve("console");
    const token = /token=([\w-]+)/.exec(url)?.[1] ?? readFileSync(consoleTokenFile, "utf8").trim();
    const topics = async () =>
      (await fetch(new URL("/api/topics", url), { headers: { authorization: `Bearer ${token}` } })).text();
    await expect.poll(topics, { timeout: 30_000 }).toContain("logins");
  });

  test("doctor tries a node's logins", async () => {
    const findings = async (line) => {
      const file = kdc.write("server.properties", `${readFileSync(`${broker.logDir}.properties`, "utf8")}${line}\n`);
      const memberFile = join(ensemble.member(1).dataDir, "../zoo.cfg");
      const { stdout } = await run(ODRADEK, [
        "doctor",
        "--json",
        "--server-config",
        file,
        "--zookeeper-config",
        memberFile,
      ]);
      return JSON.stringify(JSON.parse(stdout).findings.filter(({ message }) => message.includes("Kerberos")));
    };
    expect(await findings("")).toBe("[]");
    expect(await findings("sasl.kerberos.service.name=broker")).toMatch(/broker\/localhost.*the host name/);
    expect(await findings("sasl.kerberos.principal.to.local.rules=RULE:[1:$1]")).toContain("gives no user for kafka/");
    const jaas = `listener.name.sasl_plaintext.gssapi.sasl.jaas.config=${kdc.module(BROKER, "/missing")}`;
    expect(await findings(jaas)).toContain("cannot read the keytab /missing");
  });

  test.runIf(IS_FULL)(
    "20,000 logins, half of them refused, leave the broker's memory level",
    async () => {
      const { token: used } = await ticketOf("alice");
      const sending = (tokens) => ({
        sasl: clientSasl("GSSAPI", async (send) => {
          for (const token of await tokens()) await send(token);
        }),
      });
      (await connect(sending(() => [used]))).close();
      const accepted = await securityOf(javaLogin(kdc, "alice"));
      const refused = [
        await securityOf(javaLogin(kdc, FOREIGNER)),
        sending(() => [used]),
        sending(() => [used.subarray(0, 300)]),
        sending(async () => [(await ticketOf("alice")).token, Buffer.from("unsigned")]),
      ];
      const pairsOf = async (wrong) => {
        for (let pair = 0; pair < 50; pair++) {
          (await connect(accepted)).close();
          await expect(connect(wrong)).rejects.toMatchObject({ code: "SASL_AUTHENTICATION_FAILED" });
        }
      };
      const residentMib = [];
      for (let round = 0; round < 20; round++) {
        await Promise.all(refused.flatMap((wrong) => Array.from({ length: 5 }, () => pairsOf(wrong))));
        residentMib.push(Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${broker.pid}/status`, "utf8"))[1]) >> 10);
        console.log(`Resident after round ${round + 1}: ${residentMib.at(-1)} MiB`);
      }
      // The heaps grow to their working size in the first 20,000 logins, by more on a busy machine.
      expect(Math.min(...residentMib.slice(-3)) - Math.max(...residentMib.slice(0, 10))).toBeLessThan(8);
    },
    900_000,
  );

  test("a standby follows with the source's logins, and does not take a dead KDC for a lost source", async () => {
    const second = await startCluster();
    onTestFinished(() => second.close());
    const jaas = kdc.write("standby.jaas", `Source { ${kdc.module(BROKER)} };`);
    const env = { KAFKA_OPTS: `-Djava.security.auth.login.config=${jaas}` };
    const login = linesOf({ ...javaLogin(kdc, "admin"), "odradek.zookeeper.jaas.section": "Source" });
    const own = [
      kdc.path("standby"),
      "--bootstrap",
      second.bootstrap,
      "--zookeeper",
      second.zookeeper,
      "--timeout",
      "3s",
    ];
    await odradek(`users create copied --password-file ${kdc.write("password", "a-long-password")}`);
    const from = [
      "--from-bootstrap",
      `localhost:${broker.port}`,
      "--from-zookeeper",
      cluster.zookeeper,
      "--from-command-config",
      kdc.write("source.properties", login.join("\n")),
    ];
    const follower = new ServerProcess(ODRADEK, ["standby", "follow", ...own, ...from], { env });
    onTestFinished(() => follower.stop("SIGKILL"));
    await expect.poll(() => follower.output, { timeout: 60_000 }).toContain("The standby is up to date");
    expect((await run(ODRADEK, ["users", "list", "--bootstrap", second.bootstrap])).stdout).toContain("copied");
    await follower.stop("SIGKILL");
    await kdc.stop();
    const refused = await run(ODRADEK, ["standby", "take-over", ...own], { env });
    await kdc.start();
    expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining("KDC") });
  });

  test("a command gets past a hung KDC, and does not wait for it at its end", async () => {
    const [port, sockets] = [await freePort(), []];
    const hung = createServer((socket) => sockets.push(socket.on("error", () => undefined))).listen(port, "127.0.0.1");
    onTestFinished(() => {
      for (const socket of sockets) socket.destroy();
      hung.close();
    });
    // The library itself would wait for 10 s at each of these lines, or for a day.
    const text = readFileSync(kdc.config, "utf8")
      .replace("[libdefaults]", "$&\nudp_preference_limit = 1\nrequest_timeout = 1d")
      .replace("kdc = 127", `${`kdc = 127.0.0.1:${port}\n`.repeat(10)}$&`);
    const env = { KRB5_CONFIG: kdc.write("hung.conf", text), JAVA_TOOL_OPTIONS: "" };
    const finished = await run(ODRADEK, ["topics", "list", ...connection], { env, timeoutMs: 60_000 });
    expect(finished).toMatchObject({ code: 0, stdout: expect.stringContaining("logins") });
    expect(sockets.length).toBeGreaterThan(0);
  });

  test("a broker serves while the KDC is silent, and its start waits for the KDC but its stop does not", async () => {
    kdc.signal("SIGSTOP");
    await logIn("admin");
    expect(await broker.stop()).toBe(0);
    const interrupted = broker.start().catch(() => undefined);
    await expect.poll(() => broker.output, { timeout: 30_000 }).toContain("the KDC");
    const stoppedMs = performance.now();
    await broker.stop();
    // The request to the KDC waits for over 20 s.
    expect(performance.now() - stoppedMs).toBeLessThan(5000);
    await interrupted;
    await kdc.stop();
    const starting = broker.start();
    await expect.poll(() => broker.output, { timeout: 30_000 }).toContain("Cannot contact any KDC");
    expect(broker.output).toContain("Start the KDC");
    await kdc.start();
    await starting;
  });
});
