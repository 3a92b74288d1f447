import { expect, test } from "vitest";
import { realRandom } from "../../host/real/random.ts";
import { Secret } from "../../lib/config/key.ts";
import { parseProperties } from "../../lib/properties.ts";
import { readBrokerConfig } from "./broker-config.ts";
import { sslKeys } from "./keys/ssl.ts";
import { decodePassword, encodePassword } from "./password-encoder.ts";

const read = (...lines: string[]) =>
  readBrokerConfig(parseProperties(["zookeeper.connect=z", ...lines].join("\n"), "f"), "f");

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
  expect(() => read("listeners=PLAINTEXT://:1,SSL://:2", line)).toThrow(`f:3: ${line}: `);
  expect(read(line).warnings).toEqual([expect.stringContaining(`${line}: has no effect`)]);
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
