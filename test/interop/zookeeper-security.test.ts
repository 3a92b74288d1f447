import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { Secret } from "../../src/lib/config/key.ts";
import { CREATOR_ACL } from "../../src/zookeeper/client/operations.ts";
import { ErrorCode } from "../../src/zookeeper/protocol/errors.ts";
import { TestAuthority } from "../support/security/certificates.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { hasKazoo } from "../support/zookeeper/kazoo.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { valueOf, withClient } from "../support/zookeeper/zookeeper-clients.ts";
import { classPathOf, ZooKeeperEnsemble } from "../support/zookeeper/zookeeper-ensemble.ts";

const classPath = await classPathOf("apache-3.5.9");
const MODULE = "org.apache.zookeeper.server.auth.DigestLoginModule required";
/** DIGEST-MD5 hashes text differently by whether ISO 8859-1 can hold it. */
const PASSWORDS = { ada: "a-secret", zoe: "zoë", li: "密码" };

describe.skipIf(classPath === undefined)("a mixed ensemble with TLS and SASL between members and for clients", () => {
  const directory = temporaryDirectory();
  const file = (name, text) => {
    writeFileSync(join(directory.path, name), text);
    return join(directory.path, name);
  };
  let ensemble, tls, tlsFile;
  const secured = (user) => ({ security: { tls, sasl: { user, password: new Secret(PASSWORDS[user]) } } });
  const clientJaas = (password) =>
    `-Djava.security.auth.login.config=${file("client.jaas", `Client { ${MODULE} username="ada" password="${password}"; };`)}`;

  beforeAll(async () => {
    const ca = await TestAuthority.create();
    const [member, client] = await Promise.all([ca.issue("CN=member", ["127.0.0.1"]), ca.issue("CN=client,O=Test")]);
    tls = { credentials: ca.credentials(client), verifiesHostName: true };
    const [keyStore, trustStore] = [
      file("member.pem", member.key + member.certificate),
      file("ca.pem", ca.root.certificate),
    ];
    tlsFile = file(
      "client.properties",
      "zookeeper.ssl.client.enable=true\nzookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty\n" +
        `zookeeper.ssl.keystore.location=${file("client.pem", client.key + client.certificate)}\n` +
        `zookeeper.ssl.truststore.location=${trustStore}\n`,
    );
    const users = Object.entries(PASSWORDS).map(([user, password]) => `user_${user}="${password}"`);
    const jaas = file(
      "member.jaas",
      `Server { ${MODULE} ${users.join(" ")}; };
       QuorumServer { ${MODULE} user_peer="p"; };
       QuorumLearner { ${MODULE} username="peer" password="p"; };`,
    );
    vi.stubEnv("JAVA_TOOL_OPTIONS", `-Djava.security.auth.login.config=${jaas}`);
    ensemble = await ZooKeeperEnsemble.plan(["odradek", "apache-3.5.9", "odradek"], {
      serverCnxnFactory: "org.apache.zookeeper.server.NettyServerCnxnFactory",
      "client.portUnification": "true",
      "authProvider.1": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
      "authProvider.2": "org.apache.zookeeper.server.auth.X509AuthenticationProvider",
      sessionRequireClientSASLAuth: "true",
      "ssl.keyStore.location": keyStore,
      "ssl.trustStore.location": trustStore,
      sslQuorum: "true",
      "ssl.quorum.keyStore.location": keyStore,
      "ssl.quorum.trustStore.location": trustStore,
      "quorum.auth.enableSasl": "true",
      "quorum.auth.learnerRequireSasl": "true",
      "quorum.auth.serverRequireSasl": "true",
    });
    await ensemble.start();
  });

  afterAll(async () => {
    vi.unstubAllEnvs();
    await ensemble?.close();
    directory.remove();
  });

  test.each([2, 3])("led by member %d, an ACL set on one implementation is enforced by the other", async (leader) => {
    await ensemble.moveLeaderTo(leader);
    for (const [user, from, to] of [
      ["zoe", 1, 2],
      ["li", 2, 1],
    ]) {
      const path = `/${user}-${leader}`;
      await withClient(
        ensemble.connect(from),
        (client) => valueOf(client.create(path, null, { acl: CREATOR_ACL })),
        secured(user),
      );
      const read = async (client) => (await client.sync(path)) && client.getACL(path);
      const { value } = await withClient(ensemble.connect(to), read, secured(user));
      expect(value.acl.map(({ id }) => `${id.scheme}:${id.id}`).toSorted()).toEqual([
        `sasl:${user}`,
        "x509:CN=client,O=Test",
      ]);
      const other = { security: { sasl: secured("ada").security.sasl } };
      const refused = await withClient(ensemble.connect(to), (client) => client.getData(path), other);
      expect(refused.code).toBe(ErrorCode.noAuth);
    }
  });

  test("Apache's shell and ours authenticate to each other's members, and a wrong password fails", async () => {
    const apache = (options, ...words) =>
      run(JAVA, [
        ...jvm(classPath, "org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka", [options]),
        "-server",
        ensemble.connect(1),
        "-zk-tls-config-file",
        tlsFile,
        ...words,
      ]);
    const ours = (options, ...words) =>
      run(
        join(packageRoot, "bin/zookeeper-shell.sh"),
        [ensemble.connect(2), "-zk-tls-config-file", tlsFile, ...words],
        {
          env: { ...process.env, KAFKA_OPTS: options },
        },
      );
    expect(await apache(clientJaas("a-secret"), "create", "/shell", "hello", "sasl:ada:cdrwa")).toMatchObject({
      code: 0,
    });
    await ensemble.settled();
    expect(await ours(clientJaas("a-secret"), "get", "/shell")).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("hello"),
    });
    for (const shell of [apache, ours]) {
      const { code, stdout } = await shell(clientJaas("wrong"), "get", "/shell");
      expect([code, stdout.includes("hello"), stdout.includes("AuthFailed")]).toEqual([1, false, true]);
    }
  });

  test.skipIf(!hasKazoo)("kazoo authenticates", async () => {
    const script = `
import sys
from kazoo.client import KazooClient
client = KazooClient(sys.argv[1], sasl_options={"mechanism": "DIGEST-MD5", "username": "ada", "password": "a-secret"})
client.start()
print(client.create("/kazoo"))
client.stop()`;
    expect(await run("/usr/bin/python3", ["-c", script, ensemble.connect(1)])).toMatchObject({
      code: 0,
      stdout: "/kazoo\n",
    });
  });
});
