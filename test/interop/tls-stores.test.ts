import { createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:tls";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { checkSecurity } from "../../src/admin/doctor/check-security.ts";
import { brokerSecurity } from "../../src/run/node/installed/security.ts";
import { realHost } from "../../src/host/real/host.ts";
import { ALLOW_WEAK } from "../../src/host/tls/keys.ts";
import { loadIdentity, loadTrusted } from "../../src/host/tls/stores.ts";
import { BrokerTls } from "../../src/kafka/broker/security/listener-tls.ts";
import { readBrokerConfig } from "../../src/kafka/config/broker-config.ts";
import { clientTlsOf } from "../../src/kafka/security/tls/client-properties.ts";
import { Secret } from "../../src/lib/config/key.ts";
import { derChildren, derElements } from "../../src/lib/bytes/der.ts";
import { parseProperties } from "../../src/lib/java/properties.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";
import { StoreFactory } from "../support/security/tutorial-stores.ts";

const directory = temporaryDirectory();
const factory = new StoreFactory(directory.path);
const host = realHost({ logLevel: "silent" });

beforeAll(() => factory.run("for name in ca own mid; do openssl genrsa -out $name.rsa 2048; done"));
beforeEach(() =>
  factory.run("rm -f *.jks *.p12 *.jceks; for name in ca own mid; do cp $name.rsa $name.key; done; ca; leaf"),
);
afterAll(() => directory.remove());

describe("a store opens with its password, and with no other", () => {
  const LEGACY = "-provider legacy -provider default";
  const pkcs8 = (options: string): string =>
    `openssl pkcs8 -topk8 ${options} ${LEGACY} -in own.key -passout pass:hunter2 | cat - own.crt ca.pem > store`;
  const traditional = (cipher: string): string =>
    `openssl rsa -traditional -${cipher} ${LEGACY} -in own.key -passout pass:hunter2 | cat - own.crt ca.pem > store`;
  const pkcs12 = (options: string): string =>
    `openssl pkcs12 -export -in own.pem -name own -passout pass:hunter2 ${options} -out store`;
  const converted = (options: string): string =>
    `${pkcs12("")}; mv store from.p12; keytool -importkeystore -srckeystore from.p12 -srcstorepass hunter2 -destkeystore store ${options}`;
  const identityOf = (password: string, keyPassword?: string) =>
    loadIdentity(
      host.disk,
      [{ setting: "s", path: factory.path("store"), password: new Secret(password) }],
      keyPassword === undefined ? undefined : new Secret(keyPassword),
    );
  const expected = () => [
    createPrivateKey(factory.read("own.key")).export({ type: "pkcs8", format: "pem" }),
    factory.read("own.crt"),
    factory.read("ca.pem"),
  ];

  test.each([
    ..."MD5-DES MD5-RC2-64 SHA1-DES SHA1-RC2-64 SHA1-3DES SHA1-2DES SHA1-RC2-128 SHA1-RC2-40 SHA1-RC4-128 SHA1-RC4-40"
      .split(" ")
      .map((name) => pkcs8(`-v1 PBE-${name}`)),
    ...["aes256", "des3", "des", "rc2", "rc2-40-cbc", "camellia128", "des -v2prf hmacWithSHA1"].map((name) =>
      pkcs8(`-v2 ${name}`),
    ),
    pkcs8("-scrypt"),
    ...["des", "des3", "aes256", "camellia192"].map(traditional),
    `${traditional("des3")}; tr -d '\\n' < store > joined; mv joined store`,
    ...["", "-legacy", "-nomac", "-macalg sha512", "-certpbe NONE", "-keypbe NONE -certpbe NONE"].map(pkcs12),
    pkcs12("-legacy -nomaciter -keypbe PBE-MD5-DES -certpbe PBE-SHA1-RC4-128"),
    ...["JKS", "JCEKS", "PKCS12", "PKCS12 -J-Dkeystore.pkcs12.legacy"].map((type) =>
      converted(`-deststoretype ${type}`),
    ),
  ])("%s", async (commands) => {
    await factory.run(commands);
    const { key, chain } = await identityOf("hunter2");
    expect([key.reveal(), ...chain]).toEqual(expected());
    await expect(identityOf("hunter3")).rejects.toThrow(/wrong (store|key) password/);
  });

  test("a JCEKS key with a password of its own", async () => {
    await factory.run(converted("-deststoretype JCEKS -srcalias own -destkeypass another"));
    expect((await identityOf("hunter2", "another")).keyStore).toMatchObject({ format: "JCEKS", alias: "own" });
    await expect(identityOf("hunter2")).rejects.toThrow("the key has its own. Set ssl.key.password");
  });

  test("PKCS12 with a password that is empty or not ASCII, or with BER's indefinite length", async () => {
    for (const options of ["", "-legacy"]) {
      await factory.run(pkcs12(options).replace("hunter2", ""));
      expect((await identityOf("")).chain).toHaveLength(2);
      await factory.run(`export LC_ALL=C.UTF-8; ${pkcs12(options).replace("hunter2", "密码é")}`);
      expect((await identityOf("密码é")).chain).toHaveLength(2);
    }
    const parts = derChildren(derElements(readFileSync(factory.path("store")))[0]).map(({ encoded }) => encoded);
    factory.write("store", Buffer.concat([Buffer.of(0x30, 0x80), ...parts, Buffer.of(0, 0)]));
    expect((await identityOf("密码é")).chain).toHaveLength(2);
  });

  test.each([
    [pkcs8("-v2 bf"), /unsupported algorithm .* convert it with openssl pkey .*store/],
    [traditional("seed"), /unsupported algorithm seed-cbc/],
    ["openssl req -new -key own.key -subj /CN=a | cat own.key - > store", /it holds a signing request/],
    ["cat mid.key own.crt > store", /CN=localhost is for another key/],
    ["cp ca.pem store", /only certificates, as a trust store does/],
    ["openssl x509 -in ca.pem -outform DER -out store", /openssl x509 -inform DER/],
    [
      "rm store; keytool -genseckey -keyalg AES -keysize 128 -keypass hunter2 -storetype JCEKS -keystore store",
      /secret keys/,
    ],
  ])("%s is not reported as a wrong password", async (commands, message) => {
    await factory.run(commands);
    await expect(identityOf("hunter2")).rejects.toThrow(message);
  });

  test("a trust store of each of keytool's types", async () => {
    for (const format of ["JKS", "JCEKS", "PKCS12"]) {
      await factory.run(`rm -f store; keytool -importcert -noprompt -file ca.pem -keystore store -storetype ${format}`);
      const source = { setting: "s", path: factory.path("store"), password: new Secret("hunter2") };
      expect(await loadTrusted(host.disk, source)).toMatchObject({
        trusted: [factory.read("ca.pem")],
        trustStore: { format },
      });
    }
  });
});

/** A broker's one listener, with mutual TLS. */
function configOf(...more: readonly string[]) {
  const lines = [
    "zookeeper.connect=z",
    "listeners=SSL://localhost:9092",
    "security.inter.broker.protocol=SSL",
    "ssl.client.auth=required",
    `ssl.keystore.location=${factory.path("own.pem")}`,
    `ssl.truststore.location=${factory.path("trust.pem")}`,
    ...more,
  ];
  return readBrokerConfig(parseProperties(lines.join("\n"), "f"), "f").config;
}

/** Why the broker does not start; undefined if it does. */
async function refusalOf(...more: readonly string[]): Promise<string | undefined> {
  const settings = { config: configOf(...more), observe: () => undefined };
  return BrokerTls.load(host, settings).then(
    (tls) => tls.close(),
    (error) => error.message,
  );
}

/** Runs the first command that a message suggests. */
async function follow(message: string): Promise<void> {
  await factory.run(
    /(?:ca\.key|\.pem|intermediate): ((?:openssl|keytool|cat) .*?)(?:, then |; for a root|$)/.exec(message)[1],
  );
}

describe("a listener", () => {
  test.each([
    ["an authority with the certificate's name", "ca /CN=localhost; leaf"],
    [
      "two trusted authorities with one name",
      // OpenSSL tells such authorities apart only by this extension.
      "leaf authorityKeyIdentifier=keyid; sign old.pem mid.key /CN=root '' $AUTHORITY; cat old.pem ca.pem > trust.pem",
    ],
    ["a version 1 authority", "ca /CN=root ''; leaf"],
    ["a root that signed itself with MD5", "ca /CN=root $AUTHORITY -md5; leaf"],
    [
      "a renewed authority beside its old certificate",
      "cp ca.pem new.pem; ca /CN=root $AUTHORITY -days -1; cat new.pem >> trust.pem",
    ],
    ["a chain in the wrong order", "middle /CN=mid $AUTHORITY; cat ca.pem own.crt own.key mid.pem > own.pem"],
    ["a trust store with only the certificate", "cp own.crt trust.pem"],
    ["a trust store with only the intermediate", "middle /CN=mid $AUTHORITY; cp mid.pem trust.pem"],
    ["anyExtendedKeyUsage", "leaf extendedKeyUsage=anyExtendedKeyUsage"],
  ])("serves with %s", async (_name, commands) => {
    await factory.run(commands);
    expect(await refusalOf()).toBeUndefined();
  });

  const REISSUED = "cat own.key new.crt ca.pem > own.pem";
  const NEW_KEY = "cat new.key new.crt ca.pem > own.pem";
  const NEW_CA = "cp new-ca.pem trust.pem; cat own.key own.crt > own.pem";

  test.each([
    ["leaf '' -sha1", "CN=localhost is signed with SHA-1", REISSUED],
    ["leaf '' -sha1 -sigopt rsa_padding_mode:pss", "is signed with SHA-1", REISSUED],
    ["leaf '' -md5", "is signed with MD5", REISSUED],
    ["leaf '' -days -1", "CN=localhost has expired", REISSUED],
    ["leaf extendedKeyUsage=serverAuth", "extendedKeyUsage lacks clientAuth", REISSUED],
    ["leaf extendedKeyUsage=clientAuth", "extendedKeyUsage lacks serverAuth", REISSUED],
    ["leaf keyUsage=keyEncipherment", "keyUsage lacks digitalSignature", REISSUED],
    ["leaf nsCertType=server", "nsCertType lacks client", REISSUED],
    ["leaf 1.2.3.4=critical,ASN1:NULL", "unknown critical extension 1.2.3.4", REISSUED],
    ["leaf subjectAltName=DNS:other,IP:10.0.0.1", "is not for localhost", REISSUED],
    [`sign own.crt own.key "/O=it's a, b/CN=Ann" ca ''; cat own.key own.crt > own.pem`, "no subjectAltName", REISSUED],
    ["openssl genrsa -out own.key 512; leaf", "a key of 512 bits", NEW_KEY],
    ["openssl dsaparam -genkey -noout -out own.key 2048; leaf", "has a DSA key", NEW_KEY],
    ["openssl ecparam -genkey -noout -name secp256k1 -out own.key; leaf", "curve secp256k1", NEW_KEY],
    ["ca /CN=root subjectKeyIdentifier=hash; leaf", "CN=root may not sign certificates: it lacks basicC", NEW_CA],
    ['ca /CN=root "$AUTHORITY\\nkeyUsage=digitalSignature"; leaf', "lacks keyCertSign", NEW_CA],
    ["ca /CN=root $AUTHORITY -days -1; leaf", "authority's certificate CN=root has expired", NEW_CA],
    ["middle /CN=mid $AUTHORITY; cat own.key own.crt > own.pem; cp mid.pem issuer.pem", "CN=mid is neither in", ""],
    [
      "leaf authorityKeyIdentifier=keyid; sign trust.pem mid.key /CN=root '' $AUTHORITY",
      "has the name of its issuer, but another key",
      "",
    ],
    ["sign trust.pem mid.key /CN=other '' $AUTHORITY", "its root authority CN=root is not in ssl.truststore", ""],
  ])("after %s it is refused: %s; doctor agrees, and the command fixes it", async (commands, cause, install) => {
    await factory.run(commands);
    const refusal = await refusalOf();
    expect(refusal).toContain(`ssl.keystore.location (${factory.path("own.pem")}): its `);
    expect(refusal).toContain(cause);
    const broker = { security: await brokerSecurity(host, configOf()) };
    expect(checkSecurity({ nodes: [{ broker }] })).toContainEqual(
      expect.objectContaining({
        severity: "problem",
        code: "tls-handshake",
        message: expect.stringContaining(cause),
        fix: expect.stringContaining(refusal.slice(-40)),
      }),
    );
    await follow(refusal);
    await factory.run(install);
    expect(await refusalOf()).toBeUndefined();
  });

  const GENERATE =
    "keytool -genkeypair -keystore own.jks -storetype JKS -keypass hunter2 -alias 'my key' -dname CN=localhost";
  const signed = (options: string): string =>
    `keytool -certreq -keystore own.jks -alias 'my key' | openssl x509 -req -CA ca.pem -CAkey ca.key ${options} | cat - ca.pem > chain.pem`;
  const IMPORT = "keytool -importcert -noprompt -keystore own.jks -alias 'my key' -file chain.pem";

  test.each([
    ["it is self-signed", `${GENERATE} -keyalg RSA; ${signed("")}`, "own.jks"],
    ["is signed with SHA-1", `${GENERATE} -keyalg RSA; ${signed("-sha1")}; ${IMPORT}`, "own.jks"],
    ["has a DSA key", `${GENERATE} -keyalg DSA; ${signed("")}; ${IMPORT}`, "new.p12"],
    [
      "CN=mid is neither in",
      "middle /CN=mid $AUTHORITY; cp mid.pem issuer.pem; " +
        "openssl pkcs12 -export -in own.crt -inkey own.key -passout pass:hunter2 -out own.jks",
      "own.jks",
    ],
  ])("with keytool's store it is refused: %s; the command fixes it", async (cause, commands, fixed) => {
    await factory.run(commands);
    const store = (name: string) => [`ssl.keystore.location=${factory.path(name)}`, "ssl.keystore.password=hunter2"];
    const refusal = await refusalOf(...store("own.jks"));
    expect(refusal).toContain(cause);
    await follow(refusal);
    expect(await refusalOf(...store(fixed))).toBeUndefined();
  });

  test("names cipher suites that do not fit its key", async () => {
    const refusal = await refusalOf("ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    expect(refusal).toContain("enable a cipher suite for its RSA key");
  });

  test.each([
    ["leaf '' -sha1", ""],
    ["leaf '' -sha1", "ssl.cipher.suites=TLS_AES_128_GCM_SHA256"],
    ["leaf '' -sha1", "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"],
    ["middle /CN=mid $AUTHORITY -sha1", ""],
    ["ca /CN=root $AUTHORITY -days -1; leaf", ""],
  ])("after %s it serves during a migration, with a warning %s", async (commands, setting) => {
    await factory.run(commands);
    expect(await refusalOf(setting)).toContain(`${ALLOW_WEAK}=true`);
    expect(await refusalOf(setting, `${ALLOW_WEAK}=true`)).toBeUndefined();
    expect((await brokerSecurity(host, configOf(`${ALLOW_WEAK}=true`))).tlsProblems).toMatchObject([{ fails: false }]);
  });
});

describe.each([false, true])("with weak certificates allowed: %s, a client's certificate is refused", (allowsWeak) => {
  const credentialsOf = async (keyStore: string) => {
    const stores = {
      "ssl.keystore.location": factory.path(keyStore),
      "ssl.truststore.location": factory.path("trust.pem"),
    };
    return (await clientTlsOf(host, new Map(Object.entries(stores)))).credentials;
  };
  /** The server's certificate is trusted as itself, so that each case is about the client's alone. */
  const SERVER = "sign server.crt mid.key /CN=server '' basicConstraints=CA:FALSE; cat mid.key server.crt > server.pem";

  test.each([
    ["it is self-signed", "sign own.crt own.key /CN=root '' $AUTHORITY; cat own.key own.crt ca.pem > own.pem"],
    ["may not sign", "ca /CN=localhost basicConstraints=CA:FALSE; leaf"],
    ["may not sign", "ca /CN=localhost subjectKeyIdentifier=hash; leaf"],
    ["may not sign", "middle /CN=mid basicConstraints=CA:FALSE"],
    ["has expired", "ca /CN=localhost; leaf '' -days -1"],
    ["has expired", "middle /CN=mid $AUTHORITY -days -1"],
    ["lacks clientAuth", "ca /CN=localhost; leaf extendedKeyUsage=serverAuth"],
    ["lacks clientAuth", 'ca /CN=localhost "$AUTHORITY\\nextendedKeyUsage=serverAuth"; leaf'],
    ["", 'ca /CN=localhost "$AUTHORITY\\nnameConstraints=permitted;DNS:example.com"; leaf'],
    ["another key", "ca /CN=localhost; leaf; sign trust.pem mid.key /CN=localhost '' $AUTHORITY"],
  ])("%s, after %s", async (cause, commands) => {
    await factory.run(`${commands}; ${SERVER}; cat server.crt >> trust.pem`);
    const server = { credentials: { ...(await credentialsOf("server.pem")), allowsWeak }, clientAuth: "required" };
    const refused = host.tls.selfTest(server, await credentialsOf("own.pem"));
    await expect(refused).rejects.toThrow(new RegExp(`its (authority's )?certificate .*${cause}`));
  });
});

test.each([
  ["leaf '' -md5", "is signed with MD5"],
  ["middle /CN=mid $AUTHORITY -md5", "CN=mid is signed with MD5"],
  ["openssl genrsa -out mid.key 768; middle /CN=mid $AUTHORITY", "a key of 768 bits"],
])("a migration does not allow a server's certificate after %s", async (commands, cause) => {
  await factory.run(commands);
  const pem = factory.read("own.pem");
  const server = createServer({ key: pem, cert: pem, ciphers: "DEFAULT:@SECLEVEL=0" });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const properties = { "ssl.truststore.location": factory.path("trust.pem"), [ALLOW_WEAK]: "true" };
  const tls = await clientTlsOf(host, new Map(Object.entries(properties)));
  const plain = await host.net.connect({ host: "127.0.0.1", port: server.address().port, timeoutMs: 20_000 });
  const connecting = host.tls.connect(plain, { ...tls, serverName: "localhost", timeoutMs: 20_000 });
  await expect(connecting.finally(() => server.close())).rejects.toThrow(cause);
});
