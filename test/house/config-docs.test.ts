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

function since(key: ConfigKey<unknown>): string {
  return key.since === undefined ? "" : ` (Kafka ${key.since})`;
}

function meaning(key: ConfigKey<unknown>): string {
  return `${key.doc}${since(key)}.${key.effect === "refused" ? ` **refused**: ${key.reason}` : ""}`;
}

const WHOLE_TYPE = new Set([
  "any text",
  "true or false",
  "a number",
  "a comma-separated list",
  "a whole number from -2147483648 to 2147483647",
  "a whole number from -9223372036854775808 to 9223372036854775807",
]);

/** The type, and its allowed values if those are fewer. */
function values({ type, allowed }: ConfigKey<unknown>): string {
  return WHOLE_TYPE.has(allowed) ? type : `${type}, ${allowed.replace("a whole number from ", "")}`;
}

type Columns = Record<string, (key: ConfigKey<unknown>, name: string) => string>;

const BASIC: Columns = { Type: (key) => key.type, Default: fallback };
const BROKER: Columns = { ...BASIC, Change: (key) => key.update };
const TOPIC: Columns = {
  ...BASIC,
  "Broker's key": (_key, name) => topicKeys[name as keyof typeof topicKeys].brokerKey ?? "",
};
const MEMBER: Columns = { Type: values, Default: fallback };

function table(headings: string[], rows: string[][]): string {
  const line = (cells: string[]): string => `| ${cells.map(cell).join(" | ")} |`;
  return [line(headings), `|${"---|".repeat(headings.length)}`, ...rows.map(line)].join("\n");
}

function keysWithEffect(keys: ConfigTable, columns: Columns): string {
  const all: Columns = { Key: (_key, name) => `\`${name}\``, ...columns, Meaning: meaning };
  const rows = Object.entries(keys)
    .filter(([, key]) => key.effect !== "no effect")
    .map(([name, key]) => Object.values(all).map((column) => column(key, name)));
  return table(Object.keys(all), rows);
}

function keysWithoutEffect(keys: ConfigTable): string {
  const unused = Object.entries(keys).filter(([, key]) => key.effect === "no effect");
  const rows = Array.from(new Set(unused.map(([, key]) => key.reason)), (reason) => {
    const names = unused.filter(([, key]) => key.reason === reason).map(([name, key]) => `\`${name}\`${since(key)}`);
    return [names.join(", "), reason];
  });
  return table(["Keys without effect", "Why"], rows);
}

/** Whether the row of a topic's key already says all that there is to say about this broker key. */
function repeatsTopicKey([name, key]: [string, ConfigKey<unknown>]): boolean {
  const topicKey = Object.values(topicKeys).find(({ brokerKey }) => brokerKey === name);
  if (topicKey === undefined || key.update !== "cluster-wide" || key.effect !== "honoured") return false;
  return [...Object.values(BASIC), meaning].every((column) => column(key, name) === column(topicKey, name));
}

function render(): string {
  const listedForBrokers = Object.fromEntries(Object.entries(brokerKeys).filter((entry) => !repeatsTopicKey(entry)));
  return `# Configuration

Generated from the tables in src/kafka/config and src/zookeeper/config by \`npm run docs\`; do not edit.

Both files are read as Apache Kafka 2.7.1 and Apache ZooKeeper 3.5.9 read them, with their names, types and limits. The
defaults are theirs too, with these exceptions:

| Key | Odradek | Apache |
|---|---|---|
| \`zookeeper.session.timeout.ms\` | [6 s](../operate/failures.md#server-timeouts) | 18 s |
| \`zookeeper.max.in.flight.requests\` | 256 | 10 |
| \`admin.enableServer\` | Off, unless \`admin.serverPort\` is set | On |
| \`queued.max.request.bytes\` | 256 MiB | No limit |
| \`sasl.server.max.receive.size\` | 64 KiB | 512 KiB, in the releases that have the key |
| \`log.message.timestamp.after.max.ms\` | No limit, as in Kafka 3.9 | One hour in Kafka 4 |
| \`producer.id.expiration.ms\` | One day, as in Kafka 4, unless the file sets a longer \
\`transactional.id.expiration.ms\` | \`transactional.id.expiration.ms\` in Kafka 2.7.1 |
| \`min.insync.replicas\` | 2 for a partition with three or more replicas, and otherwise 1 | 1 |
| The replication factors and \`transaction.state.log.min.isr\` | With \`odradek.replication.auto=true\`, as in the shipped \
\`config/server.properties\`, they follow the cluster's size | As in the table below |

All errors in a file are reported together, each with file, line, key, value and the allowed values. An unknown key is
named in a warning and otherwise ignored. [Input files](input-files.md) covers encodings, likely mistakes and variables.

- **without effect**: the key is read, checked and described, but nothing acts on it; a warning says so when it is set to something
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

"Change" says whether the key can be changed at run time,
for one broker or for the whole cluster. \`listener.name.<name>.<key>\` sets a key for one listener; that works for
\`ssl.*\`, \`sasl.*\`, \`connections.max.reauth.ms\`, \`max.connections\` and \`max.connection.creation.rate\`.

Further keys, all cluster-wide, set the defaults of topics. They are listed [with the topics' keys](#topics).

${keysWithEffect(listedForBrokers, BROKER)}

The keys of the ACL authorizer:

${keysWithEffect(authorizerKeys, BROKER)}

Odradek's own keys, which Apache's broker ignores with a warning:

${keysWithEffect(ownKeys, BROKER)}

Keys that can only be set at run time, not in the file:

${keysWithEffect(dynamicOnlyKeys, BROKER)}

${keysWithoutEffect({ ...brokerKeys, ...authorizerKeys, ...ownKeys, ...dynamicOnlyKeys })}

Keys of later releases that are accepted with any value and a warning, and are not described:

| Keys | Why they have no effect |
|---|---|
${IGNORED_KEYS.map(({ names, reason }) => `| ${names.map((name) => `\`${name}\``).join(", ")} | ${reason} |`).join("\n")}

## Topics

A key that a topic does not set takes the value of the broker's key.

${keysWithEffect(topicKeys, TOPIC)}

${keysWithoutEffect(topicKeys)}

## ZooKeeper members: zookeeper.properties

These are also accepted: \`server.N=host:port:port[:participant|observer][;[host:]port]\`, \`group.N=N:N:…\` and \`weight.N=n\`.

${keysWithEffect(memberKeys, MEMBER)}

${keysWithoutEffect(memberKeys)}
`;
}

test("docs/reference/config.md matches the config tables (npm run docs rewrites it)", () => {
  if (process.env["UPDATE_DOCS"] === "1") writeFileSync(page, render());
  expect(readFileSync(page, "utf8")).toBe(render());
});

test("the page names every key", () => {
  const words = new Set(render().split(/[`\s]/));
  const tables = [brokerKeys, topicKeys, dynamicOnlyKeys, authorizerKeys, ownKeys, memberKeys];
  expect(tables.flatMap(Object.keys).filter((name) => !words.has(name))).toEqual([]);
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
