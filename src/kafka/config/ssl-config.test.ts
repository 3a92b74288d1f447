import { expect, test } from "vitest";
import { realRandom } from "../../host/real/random.ts";
import { Secret } from "../../lib/config/key.ts";
import { parseProperties } from "../../lib/java/properties.ts";
import { readBrokerConfig } from "./broker-config.ts";
import { sslKeys } from "./keys/ssl.ts";
import { decodePassword, encodePassword } from "./password-encoder.ts";

const read = (...lines: string[]) =>
  readBrokerConfig(parseProperties(["zookeeper.connect=z", ...lines].join("\n"), "f"), "f");

const IN_USE = ["inter.broker.listener.name=SSL", "ssl.keystore.location=k", "ssl.truststore.location=t"];

test("every ssl key is honoured", () => {
  expect(new Set(Object.values(sslKeys).map(({ effect }) => effect))).toEqual(new Set(["honoured"]));
});

test.each([
  "ssl.provider=BCJSSE",
  "ssl.protocol=DTLS",
  "ssl.enabled.protocols=TLSv1.1",
  "ssl.keystore.type=PKCS11",
  "ssl.keymanager.algorithm=Spiffe",
  "ssl.trustmanager.algorithm=Spiffe",
  "ssl.secure.random.implementation=PKCS11",
  "ssl.endpoint.identification.algorithm=ldaps",
  "ssl.engine.factory.class=com.example.Engines",
  "ssl.principal.mapping.rules=RULE:a",
  "listener.name.ssl.ssl.truststore.type=BCFKS",
  "security.providers=com.example.Providers",
  "principal.builder.class=com.example.Principals",
])("%s stops a broker with a TLS listener, and is only a warning without one", (line) => {
  expect(() => read("listeners=PLAINTEXT://:1,SSL://:2", line, ...IN_USE)).toThrow(`f:3: ${line}: `);
  expect(read(line).warnings).toEqual([expect.stringContaining(`${line}: has no effect`)]);
});

test.for([
  ["SSL", "ssl.endpoint.identification.algorithm=none"],
  ["SSL", "listener.name.ssl.ssl.endpoint.identification.algorithm=none"],
  ["SSL", "ssl.truststore.type=BCFKS"],
  ["SSL", "ssl.protocol=DTLS", "listener.name.ssl.ssl.protocol=TLS"],
  ["SASL_SSL", "ssl.principal.mapping.rules=RULE:a", "sasl.enabled.mechanisms=PLAIN"],
])("a %s listener for clients never reads %s, so that is only a warning", ([protocol, ...lines]) => {
  const { warnings } = read(`listeners=PLAINTEXT://:1,${protocol}://:2`, ...lines);
  expect(warnings).toContainEqual(expect.stringContaining(`${lines[0]}: has no effect, because no connection uses it`));
});

test("the controller's connections read the host name check", () => {
  const lines = ["control.plane.listener.name=SSL", "ssl.endpoint.identification.algorithm=none"];
  expect(() => read("listeners=PLAINTEXT://:1,SSL://:2", ...lines)).toThrow("=none: not supported");
});

test.each(["AES/CBC/PKCS5Padding", "AES/GCM/NoPadding"])(
  "a password in %s opens only with its secret",
  (cipherAlgorithm) => {
    const encoding = { keyFactoryAlgorithm: "PBKDF2WithHmacSHA512", cipherAlgorithm, keyLength: 256, iterations: 1024 };
    const text = encodePassword("pässword", new Secret("s"), encoding, realRandom);
    expect(["s", "t"].map((secret) => decodePassword(text, new Secret(secret)))).toEqual(["pässword", undefined]);
    expect(decodePassword("pässword", new Secret("s"))).toBeUndefined();
  },
);
