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

/**
 * The page describes our own keys, the refused ones, and these, whose default, values or meaning differ from Apache's.
 * It only lists the others.
 */
const DIFFERENT = new Set(
  `zookeeper.session.timeout.ms zookeeper.connection.timeout.ms zookeeper.max.in.flight.requests zookeeper.clientCnxnSocket
  zookeeper.ssl.keystore.type zookeeper.ssl.truststore.type queued.max.requests queued.max.request.bytes request.timeout.ms
  listeners max.connections.per.ip.overrides log.cleaner.io.max.bytes.per.second log.cleaner.dedupe.buffer.size
  num.recovery.threads.per.data.dir log.message.format.version default.replication.factor replica.lag.time.max.ms
  inter.broker.protocol.version replica.selector.class group.coordinator.rebalance.protocols producer.id.expiration.ms
  quota.window.num replication.quota.window.num controller.quota.window.num quota.window.size.seconds
  replication.quota.window.size.seconds alter.log.dirs.replication.quota.window.size.seconds
  ssl.provider ssl.enabled.protocols ssl.keymanager.algorithm ssl.trustmanager.algorithm ssl.secure.random.implementation
  ssl.cipher.suites ssl.engine.factory.class security.providers principal.builder.class connections.max.reauth.ms
  sasl.server.callback.handler.class sasl.server.max.receive.size sasl.login.callback.handler.class
  sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.jwt.validator.class sasl.oauthbearer.expected.audience
  sasl.oauthbearer.expected.issuer

  min.insync.replicas message.format.version message.timestamp.after.max.ms compression.zstd.level

  snapCount leader.maxConcurrentSnapshots admin.enableServer admin.serverAddress serverCnxnFactory
  metricsProvider.className metricsProvider.httpHost metricsProvider.httpPort java.security.auth.login.config jute.maxbuffer
  readonlymode.enabled znode.container.checkIntervalMs znode.container.maxPerMinute sslQuorumReloadCertFiles ssl.authProvider
  ssl.keyStore.type ssl.trustStore.type ssl.quorum.keyStore.type ssl.quorum.trustStore.type`.split(/\s+/),
);

type Entry = [name: string, key: ConfigKey<unknown>];

const isOwn = ([name]: Entry): boolean => name.startsWith("odradek.");
const isDifferent = ([name, key]: Entry): boolean => DIFFERENT.has(name) || key.effect === "refused";
const isApaches = (entry: Entry): boolean => !isOwn(entry) && !isDifferent(entry);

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
const BROKER: Columns = { Default: fallback, Change: (key) => (key.update === "read-only" ? "" : key.update) };
const TOPIC: Columns = {
  Default: fallback,
  "Broker's key": (_key, name) => topicKeys[name as keyof typeof topicKeys].brokerKey ?? "",
};
const MEMBER: Columns = { Type: values, Default: fallback };

function table(headings: string[], rows: string[][]): string {
  const line = (cells: string[]): string => `| ${cells.map(cell).join(" | ")} |`;
  return [line(headings), `|${"---|".repeat(headings.length)}`, ...rows.map(line)].join("\n");
}

function keysWithEffect(entries: Entry[], columns: Columns): string {
  const rows = entries
    .filter(([, key]) => key.effect !== "no effect")
    .map(([name, key]) => Object.values(columns).map((column) => column(key, name)));
  return table(Object.keys(columns), rows);
}

const sorted = (keys: ConfigTable): Entry[] => Object.entries(keys).toSorted(([a], [b]) => a.localeCompare(b, "en"));

function described(keys: ConfigTable, isWanted: (entry: Entry) => boolean, columns: Columns): string {
  const all: Columns = { Key: (_key, name) => `\`${name}\``, ...columns, Meaning: meaning };
  return keysWithEffect(sorted(keys).filter(isWanted), all);
}

function listed(keys: ConfigTable, columns: Columns): string {
  const all: Columns = { Key: (key, name) => `\`${name}\`${since(key)}`, ...columns };
  return keysWithEffect(sorted(keys).filter(isApaches), all);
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
  const inFile = { ...listedForBrokers, ...authorizerKeys, ...ownKeys };
  return `# Configuration

Generated from the tables in src/kafka/config and src/zookeeper/config by \`npm run docs\`; do not edit.

Both files are read as Apache Kafka 2.7.1 and Apache ZooKeeper 3.5.9 read them, with their names, types and limits. The keys of later
releases, up to Kafka 4.4, are known too. This page describes Odradek's own keys and those that differ. It only lists the others, for which
the documentation of Apache Kafka and ZooKeeper applies.

These defaults differ:

| Key | Odradek | Apache |
|---|---|---|
| \`zookeeper.session.timeout.ms\` | [6 s](../operate/sites.md#server-timeouts) | 18 s |
| \`zookeeper.max.in.flight.requests\` | 256 | 10 |
| \`admin.enableServer\` | Off, unless \`admin.serverPort\` is set | On |
| \`queued.max.request.bytes\` | 256 MiB | No limit |
| \`sasl.server.max.receive.size\` | 64 KiB | 512 KiB, in the releases that have the key |
| \`log.message.timestamp.after.max.ms\` | No limit, as in Kafka 3.9 | One hour in Kafka 4 |
| \`producer.id.expiration.ms\` | One day, as in Kafka 4, unless the file sets a longer \
\`transactional.id.expiration.ms\` | \`transactional.id.expiration.ms\` in Kafka 2.7.1 |
| \`min.insync.replicas\` | 2 for a partition with three or more replicas, and otherwise 1 | 1 |
| The replication factors and \`transaction.state.log.min.isr\` | With \`odradek.replication.auto=true\`, as in the shipped \
\`config/server.properties\`, they follow the cluster's size | Fixed |

An unknown key is named in a warning and otherwise ignored. A key **without effect** is checked, and named in a warning unless
it has its default. [Input files](input-files.md) covers encodings, likely mistakes and variables.

A **refused** key must keep its default, because ignoring it would be unsafe. With another value, the server does not start, and a request
to set it fails. There are two exceptions at the start, which only cause a warning:

- A SASL or delegation token key is refused, but no listener uses SASL.
- Any other broker key is refused or invalid, and it is marked with a later Kafka release or configures the consumer protocol.
  Its default applies.

An Apache broker that is older than a key ignores it, but refuses to change a topic's configs while the topic has it.
[The deployer](../operate/deploy.md) names such keys before it changes the engine.

## Brokers: server.properties

"Change" marks the keys that can be changed at run time, for one broker or for the whole cluster. \`listener.name.<name>.<key>\` sets a key
for one listener; that works for \`ssl.*\`, \`sasl.*\`, \`connections.max.reauth.ms\`, \`max.connections\` and
\`max.connection.creation.rate\`.

Further keys, all cluster-wide, set the defaults of topics. They are listed [with the topics' keys](#topics).

### Odradek's own keys

Apache's broker ignores these with a warning.

${described(inFile, isOwn, BROKER)}

### Keys that differ from Apache's

${described(inFile, isDifferent, BROKER)}

### Apache's other keys

${listed(inFile, BROKER)}

These can only be set at run time, not in the file:

${listed(dynamicOnlyKeys, BROKER)}

### Keys without effect

${keysWithoutEffect({ ...brokerKeys, ...authorizerKeys, ...ownKeys, ...dynamicOnlyKeys })}

These keys of later releases are accepted with any value and a warning, and DescribeConfigs leaves them out:

| Keys | Why they have no effect |
|---|---|
${IGNORED_KEYS.map(({ names, reason }) => `| ${names.map((name) => `\`${name}\``).join(", ")} | ${reason} |`).join("\n")}

## Topics

A key that a topic does not set takes the value of the broker's key. These keys are Odradek's own, or differ from Apache's:

${described(topicKeys, (entry) => !isApaches(entry), TOPIC)}

Apache's other keys:

${listed(topicKeys, TOPIC)}

${keysWithoutEffect(topicKeys)}

## ZooKeeper members: zookeeper.properties

The ensemble is given by \`server.N=host:port:port[:participant|observer][;[host:]port]\`, \`group.N=N:N:…\` and \`weight.N=n\`.

These keys are Odradek's own, or differ from Apache's:

${described(memberKeys, (entry) => !isApaches(entry), MEMBER)}

Apache's other keys:

${listed(memberKeys, MEMBER)}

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

test("every key that is said to differ exists, and has an effect", () => {
  const keys: ConfigTable = { ...brokerKeys, ...topicKeys, ...memberKeys };
  expect([...DIFFERENT].filter((name) => keys[name]?.effect !== "honoured")).toEqual([]);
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
