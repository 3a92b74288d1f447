import { expect, test } from "vitest";
import { clientLoginOf } from "../security/sasl/client-properties.ts";
import { World } from "../../host/sim/world.ts";
import { OperationalError } from "../../lib/error.ts";
import { MODULE_CLASSES } from "../security/sasl/login-modules.ts";
import { loadBrokerConfig } from "./load.ts";

const KEY = "listener.name.sasl_plaintext.plain.sasl.jaas.config";
const plain = (options: string): string => `${MODULE_CLASSES.PLAIN} required ${options};`;
const LOGIN = 'username="boss" password="hunter2"';

async function warningsOf(line: string, jaas = ""): Promise<readonly string[]> {
  const lines = [
    line,
    "zookeeper.connect=z",
    "listeners=SASL_PLAINTEXT://:1",
    "inter.broker.listener.name=SASL_PLAINTEXT",
    "sasl.enabled.mechanisms=PLAIN",
    "sasl.mechanism.inter.broker.protocol=PLAIN",
  ];
  const readFile = async (path: string) => Buffer.from(path === "jaas.conf" ? jaas : lines.join("\n"));
  const environment = { KAFKA_OPTS: "-Djava.security.auth.login.config=jaas.conf" };
  return (await loadBrokerConfig({ readFile }, "f", [], environment)).warnings;
}

test.each([
  [`${LOGIN} user_boss="hunter2"`, undefined],
  [LOGIN, "can't log in to itself: add a user_NAME option"],
  [`${LOGIN} user_boss="other"`, "its password option differs"],
  [`${LOGIN} user_boss="hunter2" user-ann="hunter2"`, "write user_NAME"],
  [`${LOGIN} user_boss="hunter2" \u00a0user_ann="hunter2"`, "U+00A0"],
])("%s gets the warning %s, inline and in a file", async (options, warning) => {
  for (const [place, warnings] of [
    [`f:1: ${KEY}: `, await warningsOf(`${KEY}=${plain(options)}`)],
    ["jaas.conf: ", await warningsOf("", `KafkaServer { ${plain(options)} };`)],
  ]) {
    expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
    for (const text of warnings) expect([text.includes(place), text.includes("hunter2")]).toEqual([true, false]);
  }
});

test("a section in the wrong case is named", async () => {
  for (const name of ["kafkaServer", "SASL_PLAINTEXT.KafkaServer"])
    expect(await warningsOf("", `${name} { };`)).toEqual([expect.stringContaining(`the section ${name} is ignored`)]);
});

test("inline text that does not parse is refused with its line, unless no listener uses it", async () => {
  const text = `${MODULE_CLASSES.PLAIN} required\n  ${LOGIN};`;
  await expect(warningsOf(`${KEY}=${text}`)).rejects.toThrow(/^f:1: listener.*with a backslash/);
  expect(String(await warningsOf(`${KEY.replace(".plain.", ".gssapi.")}=${text}`))).not.toContain("hunter2");
});

test("a client's failed login names the slip in its JAAS text", async () => {
  const { host } = new World({ seed: 1 }).addNode("client");
  const properties = {
    "sasl.mechanism": "PLAIN",
    "sasl.kerberos.service.name": "kafka",
    "sasl.jaas.config": plain('username="ann" password=“hunter2”'),
  };
  const { login } = await clientLoginOf(host, new Map(Object.entries(properties)));
  const refuse = () => Promise.reject(new OperationalError("SASL_AUTHENTICATION_FAILED", "refused"));
  await expect(login(refuse)).rejects.toThrow(/^refused; see sasl.jaas.config: line 1, column \d+: U\+201C/);
});
