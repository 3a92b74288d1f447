// @tier release
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { afterAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { releaseToDeploy } from "../support/deploy/pinned-runtime.ts";
import { docsBlock } from "../support/harness/docs-blocks.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { installJava, JLINK, SMALL_JVM, writeApacheTarball } from "./apache-tarball.ts";
import { BOOTSTRAP } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { ManualClients } from "./manual-clients.ts";
import { succeed } from "./shell.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat", "git", "nft", "openssl", "curl", JLINK]);
if (missing !== undefined) reportSkipped(`a company's certificates on bare servers: it needs ${missing}`);

const manual = (word: string) => parse(docsBlock("docs/operate/deploy-security.md", "yaml", word));
const GATEWAY = "198.51.100.7";
const NAMES = [...ADDRESSES, GATEWAY].map((one) => `IP:${one}`).join();
const OUTSIDE = ADDRESSES.map((_, index) => `${GATEWAY}:${19_091 + index}`).join();
const DEVICES = BOOTSTRAP.replaceAll(":9092", ":9096");
const AS_ADMIN = "--command-config cluster-secrets/admin.properties";
const AS_ALICE = "-F clients/clients-librdkafka.properties -X ssl.ca.location=cluster-secrets/ca.pem";

/** `issue NAME SUBJECT ISSUER DAYS EXTENSION...` */
const ISSUE = `mkdir -p tls; cd tls
issue() {
  local name=$1 subject=$2 signer=(-CA "$3.crt" -CAkey "$3.key") days=$4
  [ "$3" != self ] || signer=()
  shift 4
  openssl req -x509 -newkey rsa:2048 -noenc -config /dev/null -keyout "$name.key" -out "$name.crt" -subj "$subject" \\
    -days "$days" "\${signer[@]}" "\${@/#/-addext=}" 2>/dev/null
}
authority() { issue "$1" "/O=Example/CN=$1" "$2" 3650 basicConstraints=critical,CA:TRUE keyUsage=keyCertSign; }
server() {
  issue kafka /O=Example/CN=kafka "$1" 90 extendedKeyUsage=serverAuth subjectAltName=${NAMES}
}
client() { issue "$1" "$2" "$3" 90 extendedKeyUsage=clientAuth; cat "$1.key" "$1.crt" "$3.crt" >"$1.pem"; }
`;

describe.runIf(missing === undefined)("a secure cluster of 0.12.0 under load", () => {
  const deployment = Deployment.forSuite(ADDRESSES);
  const running = new Map<string, ManualClients>();
  const acknowledged: string[][] = [];
  afterAll(() => Promise.all([...running.values()].map((clients) => clients.stop())));

  async function expectProgress(): Promise<void> {
    for (const clients of running.values()) await clients.progress();
  }

  async function startClients(name: string, bootstrap: string, login: "scram" | "certificate" = "scram") {
    const classPath = (await apacheKafkaClassPath(NEWEST_KAFKA)) ?? "";
    const files = login === "certificate" ? ["tls/till-7.pem"] : [];
    const clients = new ManualClients(deployment(), { name, bootstrap, login, classPath, files });
    running.set(name, clients);
    acknowledged.push(clients.acknowledged);
    await clients.progress();
  }

  async function stopClients(name: string): Promise<void> {
    await running.get(name)?.progress();
    await running.get(name)?.stop();
    running.delete(name);
  }

  /** Verifies the chain against the company's root alone. */
  async function expectServed(ports: readonly number[]): Promise<void> {
    const serial = await deployment().shell("openssl x509 -noout -serial -in tls/kafka.crt");
    for (const at of ADDRESSES.flatMap((address) => ports.map((port) => `${address}:${port}`))) {
      const connect = `openssl s_client -verify_return_error -CAfile tls/root.crt -connect ${at} </dev/null 2>/dev/null`;
      const served = () => deployment().shell(`{ ${connect} || true; } | openssl x509 -noout -serial`);
      // The registry looks for a new certificate by itself.
      if (at.endsWith(":8081")) await expect.poll(served, { timeout: 30_000, message: at }).toBe(serial);
      else expect([at, await served()]).toEqual([at, serial]);
    }
  }

  async function expectRegistryAndBackup(): Promise<void> {
    const site = deployment();
    const password = "$(sed -n s/^sasl.password=//p cluster-secrets/admin.librdkafka.properties)";
    const subjects = `curl -sS --noproxy '*' --cacert tls/root.crt -u admin:${password}`;
    expect(await site.shell(`${subjects} https://${ADDRESSES[1]}:8081/subjects`)).toBe("[]");
    await site.server(1).succeed("systemctl start odradek-backup");
  }

  const kcat = (options: string) => deployment().shell(`kcat -L -m 3 ${options} 2>&1 || true`);

  test("runs with the generated authority", async () => {
    const site = deployment();
    const { program } = site;
    site.program = (await releaseToDeploy("8aa2d2d")).program;
    await site.init("--secure");
    const backup = { host: 1, directory: "/mnt/backups", schedule: "2150-01-01", maxAge: "1h" };
    site.edit((file) => Object.assign(file, { registry: true, backup }));
    await site.deploy();
    await site.shell(`odradek topics create orders --partitions 3 ${AS_ADMIN}
      echo SECRET >password; odradek users create alice --password-file password ${AS_ADMIN}
      odradek acls add --principal alice --producer --consumer --topic orders --group billing ${AS_ADMIN}`);
    site.program = program;
    await startClients("early", BOOTSTRAP);
    await site.shell(`${ISSUE} authority root self; authority intermediate root; authority devices root; server intermediate
      client till-7 /O=Example/CN=till-7 devices; client admin /CN=admin devices; client node /CN=odradek intermediate`);
  });

  test("does not move its brokers to a port that a firewall rejects", async () => {
    const site = deployment();
    site.edit((file) => Object.assign(file, manual("tls/kafka.crt")));
    const nft = (rules: string) => succeed([...site.server(2).networkLauncher, "nft", rules]);
    await nft(`add table ip wall; add chain ip wall input { type filter hook input priority 0; };
      add rule ip wall input iifname eth0 tcp dport 9091 reject with tcp reset`);
    const { code, stderr } = await site.odradek("deploy", "--yes");
    expect(stderr).toMatch(`can't reach ${ADDRESSES[1]}:9091`);
    expect(code).toBe(1);
    await nft("delete table ip wall");
    await expectProgress();
  });

  test("moves its brokers, and holds the company's certificate back until the clients trust it", async () => {
    const site = deployment();
    expect(await site.succeed("deploy", "--yes")).toMatch(/must trust CN=root,O=Example[^]*--switch-authority\n$/);
    await expectProgress();
    await site.expectNoChange();
    await startClients("clients", BOOTSTRAP);
    await stopClients("early");
    const invocations = await site.invocations("kafka");
    await site.succeed("deploy", "--yes", "--switch-authority");
    await expectServed([9092, 8081]);
    expect(await site.invocations("kafka")).toEqual(invocations);
    expect(await kcat(`${AS_ALICE} -b ${BOOTSTRAP} -X ssl.ca.location=tls/root.crt`)).toContain('topic "orders"');
    expect(await kcat(`${AS_ALICE} -b ${BOOTSTRAP} -X ssl.ca.location=early/ca.pem`)).toContain("verify failed");
    await expectProgress();
    await expectRegistryAndBackup();
  });

  test("gets a listener behind address translation, and one for client certificates", async () => {
    const site = deployment();
    const map = ADDRESSES.map(
      (address, index) => `add rule ip nat out ip daddr ${GATEWAY} tcp dport ${19_091 + index} dnat to ${address}:9095`,
    );
    await site.shell(`ip route add ${GATEWAY} dev switch
      nft 'add table ip nat; add chain ip nat out { type nat hook output priority -100; }; ${map.join("; ")}'
      odradek acls add --principal "User:CN=till-7,O=Example" --producer --topic orders ${AS_ADMIN}`);
    const [outside, devices] = [manual("outside"), manual("devices")];
    site.edit((file) => Object.assign(file, outside, { listeners: { ...outside.listeners, ...devices.listeners } }));
    expect(await site.deploy()).toMatchObject({ listeners: { outside: OUTSIDE, devices: DEVICES } });
    await startClients("outside", OUTSIDE);
    await startClients("devices", DEVICES, "certificate");
    expect(await kcat(`${AS_ALICE} -b ${OUTSIDE}`)).toContain(`broker 3 at ${GATEWAY}:19093`);
    await expectProgress();
    await site.expectNoChange();
  });

  test("takes no certificate of the company for a node or the administrator", async () => {
    const site = deployment();
    const as = (name: string) =>
      kcat(
        `-b ${DEVICES} -t orders -X security.protocol=SSL -X ssl.ca.location=tls/root.crt ` +
          `-X ssl.key.location=tls/${name}.pem -X ssl.certificate.location=tls/${name}.pem`,
      );
    expect(await as("admin")).toContain("Topic authorization failed");
    expect(await as("node")).toContain("Failed to acquire metadata");
    expect(await kcat(`-F cluster-secrets/admin.librdkafka.properties -b ${OUTSIDE}`)).toMatch(
      /Unsupported SASL mechanism/i,
    );
    const srvr = (pem: string) =>
      site.shell(
        `printf srvr | timeout 10 openssl s_client -quiet -cert ${pem} -cert_chain ${pem} -connect ${ADDRESSES[0]}:2181 2>&1 || true`,
      );
    expect(await srvr("cluster-secrets/admin.zookeeper.pem")).toContain("Mode: ");
    expect(await srvr("tls/node.pem")).not.toContain("Mode: ");
  });

  test("is renewed without a restart", async () => {
    const site = deployment();
    await site.shell(`${ISSUE} authority intermediate root; server intermediate`);
    const invocations = await Promise.all(["kafka", "odradek-registry"].map((unit) => site.invocations(unit)));
    expect(await site.succeed("deploy", "--yes")).toContain("Replace certificates, without a restart");
    await expectServed([9092, 9095, 9096, 8081]);
    expect(await Promise.all(["kafka", "odradek-registry"].map((unit) => site.invocations(unit)))).toEqual(invocations);
    await expectProgress();
    await expectRegistryAndBackup();
    await site.expectNoChange();
    expect(await site.status()).toMatchObject({ healthy: true });
    await site.succeed("doctor", "-f", "cluster.yaml");
    await site.shell(`odradek status ${AS_ADMIN}`);
    await site.server(3).succeed("odradek status");
  });

  test("has stored every acknowledged record", async () => {
    for (const name of running.keys()) await stopClients(name);
    const stored = new Set(
      (await deployment().shell(`kcat -C -e -q -t orders ${AS_ALICE} -b ${BOOTSTRAP} | tr -d ' '`)).split("\n"),
    );
    expect(acknowledged.flat().length).toBeGreaterThan(500);
    expect(acknowledged.flat().filter((value) => !stored.has(value))).toEqual([]);
  });

  test("gets a listener for tokens, of which none is the administrator's", async () => {
    const site = deployment();
    const { privateKey, publicKey } = await generateKeyPair("ES256");
    const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] });
    await Promise.all(site.network.servers.map((server) => server.write("/opt/keys.json", keys)));
    const { sso } = manual("oauth").listeners;
    site.edit((file) => (file.listeners.sso = { ...sso, oauth: { ...sso.oauth, keys: "file:/opt/keys.json" } }));
    await site.shell(`odradek acls add --principal oauth/alice --producer --topic orders ${AS_ADMIN}`);
    await site.deploy();
    const topicsOf = async (sub: string): Promise<string> => {
      const claims = new SignJWT({ sub, iss: sso.oauth.issuer, aud: sso.oauth.audience })
        .setIssuedAt()
        .setExpirationTime("1h");
      writeFileSync(join(site.path, "token"), await claims.setProtectedHeader({ alg: "ES256" }).sign(privateKey));
      const login = ["security.protocol=SASL_SSL", "ssl.ca.location=tls/root.crt", "sasl.mechanism=OAUTHBEARER"];
      const token = `sasl.oauthbearer.token.endpoint.url=file:${site.path}/token`;
      const jaas = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";
      writeFileSync(join(site.path, "sso.properties"), [...login, token, jaas].join("\n"));
      return site.succeed(
        "topics",
        "list",
        "--bootstrap",
        `${ADDRESSES[0]}:9097`,
        "--command-config",
        "sso.properties",
      );
    };
    expect(await topicsOf("alice")).toContain("orders");
    expect(await topicsOf("admin")).not.toContain("orders");
  });

  test("loses that listener, changes to Apache's engine, and is renewed there", async () => {
    const site = deployment();
    const [tarball] = await Promise.all([writeApacheTarball(site.path), installJava(site.network.servers)]);
    const environment = { kafka: SMALL_JVM, zookeeper: SMALL_JVM };
    site.edit((file) => Object.assign(file, { engine: "apache", tarball, environment }));
    expect((await site.odradek("deploy", "--yes")).stderr).toContain("use scram or certificate");
    site.edit((file) => delete file.listeners.sso);
    expect((await site.deploy()).findings).toContainEqual(expect.objectContaining({ code: "listener-closed" }));
    expect(await site.server(1).succeed("ls /opt/kafka/config/security/kafka")).not.toContain("sso");
    await site.shell(`${ISSUE} server intermediate`);
    await site.deploy();
    await expectServed([9092, 9095, 8081]);
    expect(await kcat(`${AS_ALICE} -b ${OUTSIDE}`)).toContain('topic "orders"');
    const till = readFileSync(join(site.path, "devices/devices-librdkafka.properties"), "utf8").replaceAll(
      "location=",
      "location=devices/",
    );
    writeFileSync(join(site.path, "till.properties"), till);
    expect(await kcat(`-F till.properties -b ${DEVICES}`)).toContain('topic "orders"');
    await expectRegistryAndBackup();
    await site.expectNoChange();
  });
});
