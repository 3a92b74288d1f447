import { MIN_ISR } from "../../../kafka/config/replication-defaults.ts";
import {
  compareApiVersions,
  latestApiVersion,
  parseApiVersion,
  recordVersion,
} from "../../../kafka/config/api-version.ts";
import { brokerKeys } from "../../../kafka/config/broker-keys.ts";
import { isDynamicOnly } from "../../../kafka/config/dynamic.ts";
import { isBrokerKey, parseListenerKey } from "../../../kafka/config/listener-keys.ts";
import { splitList } from "../../../kafka/config/listeners.ts";
import type { Acl } from "../../../kafka/protocol/acls.ts";
import type { ConfigTable } from "../../../lib/config/key.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import {
  mergeProperties,
  placeOf,
  quoteProperty,
  type Properties,
  type Property,
} from "../../../lib/java/properties.ts";
import { commandLineKeys, memberKeys } from "../../../zookeeper/config/member-keys.ts";
import { brokerHosts, hostOfBroker, usesBrokerSettings } from "../cluster-file/brokers.ts";
import { membersOf, type BaseService, type ClusterSpec, type Engine } from "../cluster-file/spec.ts";
import { hasZooKeeper, isOlderLine, lineOf, SHARED_PROTOCOL, TESTED_LINES } from "../kraft/versions.ts";
import { brokerSettings, memberSettings } from "../node-files/settings.ts";
import { FLOOR, isBelowFloor } from "./floor.ts";
import { idempotentWriteProblem } from "./idempotent-write.ts";
import type { TarballFacts } from "./inspect-tarball.ts";
import { laterTopicConfig, newerThanApache, outOfBridgeRange } from "./later-keys.ts";
import { error, warning, type EngineProblem } from "./problem.ts";
import { apacheBrokerSecurity, apacheMemberSecurity, odradekSecurity } from "./security-problems.ts";

/** Finds what the engine in the cluster file would refuse, or read differently from the other engine. */

/** What a running cluster keeps in ZooKeeper. */
export interface StoredSettings {
  readonly topics: readonly {
    readonly name: string;
    /** Of the partition with the fewest replicas. */
    readonly replicationFactor: number;
    /** Only the topic's own overrides. */
    readonly config: Readonly<Record<string, string>>;
  }[];
  /** Dynamic configs by broker id, or by `<default>` for the cluster's. */
  readonly brokers: ReadonlyMap<string, Readonly<Record<string, string>>>;
  readonly acls?: readonly Acl[] | "unknown";
  /** Whether the configs of some topics or brokers could not be read. */
  readonly lacksConfigs?: boolean;
  readonly hasAddressQuotas?: boolean;
}

export function tarballProblems(spec: ClusterSpec, { path, engine, version }: TarballFacts): EngineProblem[] {
  if (engine !== spec.engine)
    return [
      error(`${spec.file}: engine is ${spec.engine}, but ${path} is for engine: ${engine}: change one of the two`),
    ];
  if (isBelowFloor({ engine, version }))
    return [
      error(
        `${path} is Odradek ${version}, and deploy installs ${FLOOR} or later: name a newer tarball in ${spec.file}, ` +
          "or remove the line to install this command's release",
      ),
    ];
  return engine === "apache" && !TESTED_LINES.includes(lineOf(version))
    ? [
        warning(
          `${path} is Apache Kafka ${version}, and only ${TESTED_LINES.join(", ")} are tested: try it on a copy first`,
        ),
      ]
    : [];
}

/** From this Java on, Subject.getSubject always throws. Kafka calls it before 3.9.1. */
const JAVA_WITHOUT_GET_SUBJECT = 24;

/** The program whose `-version` output `javaProblems` judges. */
export function javaProgram({ environment }: ClusterSpec): string {
  const home = environment.kafka.get("JAVA_HOME");
  return home === undefined ? "java" : `${home}/bin/java`;
}

/** For one server under Apache's engine. `output` has both streams, and is undefined if the program is missing. */
export function javaProblems(output: string | undefined, version = SHARED_PROTOCOL): EngineProblem[] {
  const least = hasZooKeeper(version) ? 8 : 17;
  const major = /version "(?:1\.)?(\d+)/.exec(output ?? "")?.[1];
  const callsGetSubject = isOlderLine(version, "3.9") || version === "3.9.0";
  if (Number(major) >= JAVA_WITHOUT_GET_SUBJECT && callsGetSubject)
    return [
      warning(
        `Apache Kafka ${version} can't log in with SASL on Java ${major}: if you use SASL, set JAVA_HOME under environment to Java 17`,
      ),
    ];
  if (Number(major) >= least) return [];
  const found = major === undefined ? "no working java is installed" : `Java ${major} is installed`;
  return [
    error(
      `Apache Kafka ${version} needs Java ${least} or later, but ${found}: install one, or set JAVA_HOME under environment`,
    ),
  ];
}

/**
 * For one server that is to change to Apache's engine. `paths` are the entries of its log directories that end with
 * -future, and the side files that record damage or an undecided transaction.
 */
export function logDirectoryProblems(paths: readonly string[]): EngineProblem[] {
  return paths.map((path) =>
    path.endsWith("-future")
      ? error(`${path} is being moved between log directories: wait until that is done (kafka-log-dirs.sh)`)
      : error(
          `${path} marks a replica under repair, which Apache would serve with gaps: ` +
            "wait until it is repaired, and decide any transaction that odradek transactions find-hanging shows",
        ),
  );
}

/** `stored` is given when a running cluster changes its engine; only then do mere differences matter. */
export function engineProblems(spec: ClusterSpec, stored?: StoredSettings, version = SHARED_PROTOCOL): EngineProblem[] {
  const found = new Map<string, EngineProblem>();
  const add = (property: Property, problem: EngineProblem | undefined): void => {
    if (problem === undefined) return;
    const message = `${placeOf(property)}: ${quoteProperty(property)}: ${problem.message}`;
    found.set(message, { ...problem, message });
  };
  const { engine } = spec;
  const changing = stored !== undefined;
  const judgeBroker = (properties: Properties, file: Properties): void => {
    const context = { all: mergeProperties(file, properties), jvmOptions: jvmOptions(spec, "kafka"), version };
    for (const property of properties.values()) {
      const always =
        engine === "apache"
          ? (apacheBrokerSecurity(property, context) ??
            unusableByApache(property, version) ??
            outOfBridgeRange(property, version) ??
            newerThanApache(brokerKeys, property, version))
          : odradekSecurity(property, context);
      const difference = changing
        ? (readDifferently(property, engine) ?? effect(brokerKeys, property, engine))
        : undefined;
      add(property, always ?? difference);
    }
  };

  const members = membersOf(spec);
  for (const node of spec.nodes.filter(usesBrokerSettings)) {
    const file = brokerSettings(spec, node, members);
    judgeBroker(node.settings, file);
    for (const [broker, config] of stored?.brokers ?? [])
      if (broker === "<default>" || hostOfBroker(Number(broker)) === node.id) {
        const dynamic = storedProperties(`dynamic config of broker ${broker}`, config);
        judgeBroker(dynamic, file);
        if (engine === "odradek") for (const property of dynamic.values()) add(property, unknownToOdradek(property));
      }
    const listeners = node.settings.get("listeners");
    if (changing && listeners?.value.includes("://:") === true && !node.settings.has("advertised.listeners"))
      add(
        listeners,
        warning("Apache advertises the canonical host name, Odradek the plain one: set advertised.listeners"),
      );
  }
  for (const node of spec.nodes.filter(({ isMember }) => isMember)) {
    const context = { all: memberSettings(spec, node, members), jvmOptions: jvmOptions(spec, "zookeeper") };
    for (const property of node.zookeeperSettings.values()) {
      const always =
        engine === "apache"
          ? (apacheMemberSecurity(property, context) ?? unusableByApacheMember(spec, property))
          : undefined;
      add(property, always ?? (changing ? effect(memberKeys, property, engine) : undefined));
    }
  }
  const problems = (): EngineProblem[] => [...found.values()];
  if (engine === "apache" && (spec.ports.metrics ?? spec.ports.zookeeperMetrics) !== undefined)
    found.set("ports", warning(`${spec.file}: ports: Apache's engine serves no metrics port: use JMX instead`));
  if (stored === undefined) return problems();

  const isApache27 = engine === "apache" && isOlderLine(version, "2.8");
  for (const node of isApache27 ? brokerHosts(spec) : []) {
    const problem = idempotentWriteProblem(brokerSettings(spec, node, members), stored.acls ?? []);
    if (problem !== undefined) found.set(problem.message, problem);
  }
  if (isApache27 && stored.hasAddressQuotas === true)
    found.set(
      "quotas",
      warning("Apache Kafka 2.7 ignores the quotas of IP addresses (odradek quotas list): use a firewall instead"),
    );
  for (const topic of stored.topics) {
    const own = storedProperties(`topic ${topic.name}`, topic.config);
    for (const property of own.values())
      add(property, readDifferently(property, engine) ?? laterTopicConfig(topic.name, property, engine, version));
    if (engine !== "apache") continue;
    const minimum = own.get(MIN_ISR)?.value ?? highestMinIsr(spec, stored);
    if (Number(minimum) > topic.replicationFactor)
      add(
        { key: MIN_ISR, value: minimum, origin: `topic ${topic.name}`, line: undefined },
        error(
          `Apache would reject every write with acks=all, because the replication factor is ${topic.replicationFactor}: ` +
            `run odradek topics alter ${topic.name} --replication-factor ${minimum}, or lower the topic's ${MIN_ISR}`,
        ),
      );
  }
  return problems();
}

function jvmOptions({ environment }: ClusterSpec, service: BaseService): string {
  return environment[service].get("KAFKA_OPTS") ?? "";
}

function highestMinIsr(spec: ClusterSpec, { brokers }: StoredSettings): string {
  const values = brokerHosts(spec).map(
    (node) =>
      brokers.get(String(node.id))?.[MIN_ISR] ??
      brokers.get("<default>")?.[MIN_ISR] ??
      brokerSettings(spec, node, membersOf(spec)).get(MIN_ISR)?.value,
  );
  return String(maxOf(values.map(Number)));
}

function storedProperties(origin: string, config: Readonly<Record<string, string>>): Properties {
  return new Map(Object.entries(config).map(([key, value]) => [key, { key, value, origin, line: undefined }]));
}

/** A broker hides the value of a config that it does not know, as if it were a password. */
function unknownToOdradek({ key }: Property): EngineProblem | undefined {
  if (isBrokerKey(key) || isDynamicOnly(key) || parseListenerKey(key) !== undefined) return undefined;
  return warning(
    "Odradek does not know this, and kafka-configs.sh would refuse to change other broker configs: remove it with --delete-config",
  );
}

/** Whether the setting names a Java class that does not come with Kafka. */
export function namesPlugIn(key: string, value: string): boolean {
  const namesClass = /^(?:kafka\.metrics|metric)\.reporters$|^security\.providers$|\.class(?:\.name)?$/.test(key);
  return namesClass && splitList(value).some((name) => !/^(?:org\.apache\.)?kafka\./.test(name));
}

function unusableByApache({ key, value }: Property, version: string): EngineProblem | undefined {
  if (key.startsWith("odradek.")) return warning("Apache ignores this setting");
  if (
    isOlderLine(version, "3.5") &&
    key.startsWith("config.providers.") &&
    value.trim().endsWith(".EnvVarConfigProvider")
  )
    return error(`Apache Kafka ${lineOf(version)} lacks this provider and would not start: use FileConfigProvider`);
  if (namesPlugIn(key, value))
    return warning(
      "Apache does not start unless this class is in the tarball's libs, or in CLASSPATH under environment",
    );
  return undefined;
}

function unusableByApacheMember({ environment }: ClusterSpec, { key, value }: Property): EngineProblem | undefined {
  if (key.startsWith("metricsProvider.")) return warning("Apache ZooKeeper 3.5 ignores this setting");
  if (!Object.hasOwn(commandLineKeys, key) || environment.zookeeper.get("KAFKA_OPTS")?.includes(`-D${key}=`) === true)
    return undefined;
  return error(
    `Apache ZooKeeper ignores this in its file: add -D${key}=${value} to KAFKA_OPTS under environment.zookeeper`,
  );
}

/** Odradek decompresses no batch beyond this. */
const BATCH_BYTES_MAX = 64 * 1024 * 1024;

/** The differences that docs/reference/differences.md lists for the settings of brokers and topics. */
function readDifferently({ key, value }: Property, engine: Engine): EngineProblem | undefined {
  const version = parseApiVersion(value.trim());
  switch (key) {
    case "inter.broker.protocol.version":
      return version !== undefined && compareApiVersions(version, latestApiVersion) < 0
        ? error("the two engines can only share a cluster with 2.7: deploy that first, with the present engine")
        : undefined;
    case "message.format.version":
    case "log.message.format.version":
      if (version === undefined || recordVersion(version) === 2) return undefined;
      return engine === "apache"
        ? error("Odradek stored format 2, and Apache would not convert it for old consumers: raise this to 2.7 first")
        : warning("Odradek stores format 2 regardless, and converts it for old consumers");
    case "message.max.bytes":
    case "max.message.bytes":
      return engine === "odradek" && Number(value) > BATCH_BYTES_MAX
        ? warning("Odradek rejects a compressed batch that decompresses to more than 64 MiB")
        : undefined;
    case "max.connections.per.ip.overrides":
      return splitList(value).some((pair) => /[g-z]/i.test(pair))
        ? warning("Apache resolves the host names in this list, and Odradek does not: write addresses")
        : undefined;
    case "max.connections":
      return warning("Apache applies this to the broker and waits at the limit; Odradek to each listener, and closes");
    case "queued.max.requests":
      return value.trim() === brokerKeys[key].default?.text
        ? undefined
        : warning("Apache counts all waiting requests; Odradek only those behind others on their connection");
    default:
      return undefined;
  }
}

/** A setting that only Apache acts on. */
function effect(table: ConfigTable, { key, value }: Property, engine: Engine): EngineProblem | undefined {
  const spec = Object.hasOwn(table, key) ? table[key] : undefined;
  if (spec === undefined || spec.effect === "honoured" || spec.parse(value)?.text === spec.default?.text)
    return undefined;
  if (engine === "apache") return warning("this had no effect on Odradek, and will have one on Apache");
  return spec.effect === "refused"
    ? error(`Odradek refuses this: ${spec.reason}`)
    : warning(`this will have no effect on Odradek: ${spec.reason}`);
}
