import { expect, test } from "vitest";
import { parseProperties } from "../../lib/java/properties.ts";
import { readBrokerConfig } from "./broker-config.ts";
import { describeBroker } from "./describe.ts";
import { validateDynamic } from "./dynamic.ts";
import { listenerConfig } from "./listener-keys.ts";

const SASL = ["listeners=PLAINTEXT://:1,SASL_PLAINTEXT://:2", "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER"];
const OWN = "listener.name.sasl_plaintext";

const properties = (...lines) => parseProperties(["zookeeper.connect=z", ...lines].join("\n"), "f");
const read = (...lines) => readBrokerConfig(properties(...lines), "f");

test.each([
  ["sasl.enabled.mechanisms=PLAIN,NTLM", "expected one of PLAIN"],
  [`${OWN}.sasl.enabled.mechanisms=DIGEST-MD5`, "expected one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER"],
  ["delegation.token.master.key=hunter2", "delegation tokens are not supported"],
  ["delegation.token.secret.key=hunter2", "delegation tokens are not supported"],
  [`${OWN}.plain.sasl.login.class=com.example.Login`, "Java classes can't be loaded"],
  [`${OWN}.oauth.sasl.server.callback.handler.class=com.example.Jwt`, "Java classes can't be loaded"],
  ["sasl.server.callback.handler.class=com.example.Ldap", "Java classes can't be loaded"],
  [`${OWN}.sasl.enabled.mechanism=hunter2`, "this SASL config is not supported"],
  [`${OWN}.plain.sasl.jaas.confg=hunter2`, "this SASL config is not supported"],
  [`${OWN}.plain.sasl.server.callback.handler=hunter2`, "this SASL config is not supported"],
  [`${OWN}.plain.sasl.server.callback.handler.class=com.example.Ldap`, "Java classes can't be loaded"],
  [`${OWN}.oauthbearer.sasl.login.callback.handler.class=com.example.Tokens`, "Java classes can't be loaded"],
  [`${OWN}.oauthbearer.sasl.oauthbearer.jwks.url=hunter2`, "this SASL config is not supported"],
  ["sasl.oauthbearer.jwks.endpoint.url=keys.json", "expected an https://"],
])("%s stops a broker with a SASL listener, and no other", (line, problem) => {
  expect(() => read(...SASL, line)).toThrow(problem);
  expect(() => read(...SASL, line)).toThrow(line.split("=")[0]);
  expect(() => read(...SASL, line)).not.toThrow("hunter2");
  expect(read(line).warnings).toEqual([expect.stringMatching(/has no effect: no listener .*uses SASL|unknown key/)]);
  expect(read(line).warnings.join()).not.toContain("hunter2");
});

test.each([
  ["sasl.mechanism=PLAIN", "only clients read it"],
  [`${OWN}.sasl.mechanism=PLAIN`, "only clients read it"],
  ["sasl.password=hunter2", "only clients read it"],
  ["sasl.kerberos.service.name=kafka", "no listener uses Kerberos"],
  [`${OWN}.sasl.kerberos.principal.to.local.rules=RULE:[1:$1]`, "no listener uses Kerberos"],
  [`${OWN}.gssapi.sasl.kerberos.service.name=kafka`, "unknown key"],
  [`${OWN}.gssapi.sasl.jaas.config=hunter2`, "does not enable GSSAPI"],
  [`${OWN}.scram-sha-256.sasl.server.callback.handler.class=a.B`, "does not enable SCRAM-SHA-256"],
  [`${OWN}.scram_sha_256.sasl.jaas.config=hunter2`, "expected one of plain, scram-sha-256"],
  ["sasl.mechanism.controller.protocol=PLAIN", "it configures KRaft"],
  ["sasl.login.class=com.example.Login", "only with the prefix"],
  ["sasl.client.callback.handler.class=com.example.Handler", "brokers do not log in with SASL"],
  ["delegation.token.expiry.time.ms=1", "delegation tokens are not supported"],
])("%s does nothing in Apache's broker, and gets one warning", (line, reason) => {
  const { warnings } = read(...SASL, line);
  expect(warnings).toEqual([expect.stringMatching(new RegExp(`^f:4: .*${reason}`))]);
  expect(warnings.join()).not.toContain("hunter2");
});

test("a callback handler for the login between brokers is refused", () => {
  const between = ["inter.broker.listener.name=SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol=PLAIN"];
  expect(() => read(...SASL, ...between, "sasl.client.callback.handler.class=a.B")).toThrow("Java classes");
});

test("Kafka's default mechanism, Kerberos, needs valid rules, and must be enabled to serve between brokers", () => {
  expect(read(SASL[0], "sasl.kerberos.service.name=kafka").warnings).toEqual([]);
  expect(() => read(SASL[0], "sasl.kerberos.principal.to.local.rules=DEFAULT,RULE:x")).toThrow(/f:3: .*rule 2 is not/);
  expect(() => read(...SASL, "inter.broker.listener.name=SASL_PLAINTEXT")).toThrow(
    "sasl.mechanism.inter.broker.protocol: expected a mechanism of the inter-broker listener SASL_PLAINTEXT: PLAIN or OAUTHBEARER",
  );
});

test("the key set's URL applies with a listener's prefix, and with its mechanism's", () => {
  for (const prefix of ["", `${OWN}.`, `${OWN}.oauthbearer.`]) {
    const { config, warnings } = read(...SASL, `${prefix}sasl.oauthbearer.jwks.endpoint.url=https://idp/keys`);
    expect(warnings).toEqual([]);
    expect(listenerConfig(config, "SASL_PLAINTEXT", "OAUTHBEARER").saslOauthbearerJwksEndpointUrl).toBe(
      "https://idp/keys",
    );
  }
});

test("DescribeConfigs hides JAAS, and a running listener's SASL configs can't be changed", () => {
  const lines = [...SASL, `${OWN}.plain.sasl.jaas.config=M required password=hunter2;`, "sasl.jaas.config=hunter2"];
  const layers = { static: properties(...lines), clusterDefault: new Map(), perBroker: new Map() };
  const described = describeBroker(layers, { keys: null, synonyms: true, documentation: true });
  expect(described.filter(({ name }) => name.endsWith("sasl.jaas.config"))).toHaveLength(2);
  expect(JSON.stringify(described)).not.toContain("hunter2");
  const change = new Map([[`${OWN}.sasl.enabled.mechanisms`, "PLAIN"]]);
  expect(validateDynamic(change, "broker", layers, read(...lines).config)).toContain("can't be changed");
});
