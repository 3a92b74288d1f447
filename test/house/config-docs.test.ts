import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { brokerKeys } from "../../src/kafka/config/broker-keys.ts";
import { authorizerKeys } from "../../src/kafka/config/keys/authorizer.ts";
import { IGNORED_KEYS } from "../../src/kafka/config/keys/ignored.ts";
import { ownKeys } from "../../src/kafka/config/keys/own.ts";
import { dynamicOnlyKeys } from "../../src/kafka/config/keys/coordinator.ts";
import { topicKeys } from "../../src/kafka/config/topic-config.ts";
import type { ConfigKey, ConfigTable } from "../../src/lib/config/key.ts";
import { memberKeys } from "../../src/zookeeper/config/member-keys.ts";

const page = new URL("../../docs/reference/config.md", import.meta.url);

function cell(text: string): string {
  return text.replaceAll("|", "\\|").replaceAll("<", "&lt;");
}

function fallback(key: ConfigKey<unknown>): string {
  if (key.required) return "must be set";
  if (key.default === undefined) return "unset";
  const { text } = key.default;
  return text === "" ? "empty" : `\`${text}\``;
}

function effect(key: ConfigKey<unknown>): string {
  if (key.effect === "honoured") return "";
  return `**${key.effect}**: ${key.reason}`;
}

function meaning(key: ConfigKey<unknown>): string {
  return `${key.doc}${key.since === undefined ? "" : ` (Kafka ${key.since})`}. ${effect(key)}`.trim();
}

function rows(table: ConfigTable, column: (key: ConfigKey<unknown>, name: string) => string): string {
  return Object.entries(table)
    .map(([name, key]) => {
      const cells = [`\`${name}\``, key.type, fallback(key), column(key, name), meaning(key)];
      return `| ${cells.map(cell).join(" | ")} |`;
    })
    .join("\n");
}

function heading(column: string): string {
  return `| Key | Type | Default | ${column} | Meaning |\n|---|---|---|---|---|`;
}

function render(): string {
  const brokers = Object.values(brokerKeys);
  const counted = (kind: string): number => brokers.filter((key) => key.effect === kind).length;
  return `# Configuration

Generated from the tables in src/kafka/config and src/zookeeper/config by \`npm run docs\`; do not edit.

Both files are read as Apache Kafka 2.7.1 and Apache ZooKeeper 3.5.9 read them, with their names, types and limits. The
defaults are theirs too, with these exceptions:

| Key | Odradek | Apache |
|---|---|---|
| \`zookeeper.session.timeout.ms\` | 6 s | 18 s |
| \`admin.enableServer\` | Off, unless \`admin.serverPort\` is set | On |
| \`queued.max.request.bytes\` | 256 MiB | No limit |
| \`sasl.server.max.receive.size\` | 64 KiB | 512 KiB, in the releases that have the key |
| \`log.message.timestamp.after.max.ms\` | No limit, as in Kafka 3.9 | One hour in Kafka 4 |
| \`producer.id.expiration.ms\` | One day, as in Kafka 4, unless the file sets a longer \
\`transactional.id.expiration.ms\` | \`transactional.id.expiration.ms\` in Kafka 2.7.1 |
| The replication factors and minimum ISR sizes | With \`odradek.replication.auto=true\`, as in the shipped \
\`config/server.properties\`, they follow the cluster's size | As in the table below |

The shorter session timeout lets the cluster replace a failed broker sooner. If your machines can pause for more than 4 s,
[raise it](../operate/failures.md#server-timeouts).

All errors in a file are reported together, each with file, line, key, value and the allowed values. An unknown key is
named in a warning and otherwise ignored. [Input files](input-files.md) covers encodings, likely mistakes and variables.

- **no effect**: the key is read, checked and described, but nothing acts on it; a warning says so when it is set to something
  other than its default.
- **refused**: the server does not start with a value other than the default, because ignoring it would be unsafe.
  A refused SASL or delegation token key only causes a warning unless a listener uses SASL.
  A request that gives a topic or broker such a value fails.

A broker key that is marked with a later Kafka release, or that configures the consumer protocol, does not stop the start,
unless it is a SASL or delegation token key. If its value is refused or invalid, a warning names it, and the default applies.

The keys of later releases, up to Kafka 4.4, are known too. An Apache broker that is older than a key ignores it, in a
file or in a znode, but refuses to change a topic's configs while the topic has it. [The deployer](../operate/deploy.md) names such
keys before it changes the engine.

## Brokers: server.properties

${brokers.length} keys, ${counted("honoured")} of them honoured, ${counted("no effect")} without effect, \
${counted("refused")} refused. "Change" says whether the key can be changed at run time,
for one broker or for the whole cluster. \`listener.name.<name>.<key>\` sets a key for one listener; that works for
\`ssl.*\`, \`sasl.*\`, \`connections.max.reauth.ms\`, \`max.connections\` and \`max.connection.creation.rate\`.

${heading("Change")}
${rows(brokerKeys, (key) => key.update)}

The keys of the ACL authorizer:

${heading("Change")}
${rows(authorizerKeys, (key) => key.update)}

Odradek's own keys, which Apache's broker ignores with a warning:

${heading("Change")}
${rows(ownKeys, (key) => key.update)}

Keys that can only be set at run time, not in the file:

${heading("Change")}
${rows(dynamicOnlyKeys, (key) => key.update)}

Keys of later releases that are accepted with any value and a warning, and are not described:

| Keys | Why they have no effect |
|---|---|
${IGNORED_KEYS.map(({ names, reason }) => `| ${names.map((name) => `\`${name}\``).join(", ")} | ${reason} |`).join("\n")}

## Topics

A key that a topic does not set takes the value of the broker's key.

${heading("Broker's key")}
${rows(topicKeys, (_key, name) => topicKeys[name as keyof typeof topicKeys].brokerKey ?? "")}

## ZooKeeper members: zookeeper.properties

These are also accepted: \`server.N=host:port:port[:participant|observer][;[host:]port]\`, \`group.N=N:N:…\` and \`weight.N=n\`.

${heading("Allowed")}
${rows(memberKeys, (key) => key.allowed)}
`;
}

test("docs/reference/config.md matches the config tables (npm run docs rewrites it)", () => {
  if (process.env["UPDATE_DOCS"] === "1") writeFileSync(page, render());
  expect(readFileSync(page, "utf8")).toBe(render());
});

test("every key's documentation is one sentence without a final stop, and every key without effect says why", () => {
  for (const [name, key] of Object.entries({
    ...brokerKeys,
    ...topicKeys,
    ...dynamicOnlyKeys,
    ...authorizerKeys,
    ...ownKeys,
    ...memberKeys,
  } as ConfigTable)) {
    expect(`${name}: ${key.doc}`).toMatch(/: [A-Z].*[^.]$/);
    expect(key.effect === "honoured").toBe(key.reason === undefined);
  }
});
