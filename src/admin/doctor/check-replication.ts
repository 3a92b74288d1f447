import { REPLICAS_MAX } from "../../kafka/config/replication-defaults.ts";
import { maxOf } from "../../lib/collections/lists.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { counted, someOf } from "../../lib/text/wording.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import { problem, warning, type Finding } from "../finding.ts";
import type { BrokerFacts, ReplicationKey, ReplicationSettings, TopicFacts } from "../health/facts.ts";
import { machineCount } from "../health/machines.ts";
import { replicationFactor } from "../health/predicates.ts";
import { advisedFactor } from "../health/rack-advice.ts";
import { usersFirstBy } from "../own-topics.ts";
import { rackLayoutOf } from "./check-racks.ts";
import { machinesIn } from "./check-shared-machines.ts";
import type { Facts } from "./facts.ts";

const OFFSETS_TOPIC = "__consumer_offsets";
const TRANSACTIONS_TOPIC = "__transaction_state";

interface Size {
  /** The brokers that are registered or hold a replica; undefined if no broker responds. */
  readonly known: number | undefined;
  /** At least one for each member that zookeeper.connect names, as on servers that run both. */
  readonly planned: number;
  /** The replication factor to advise, given enough machines. */
  readonly safeFactor: number;
}

/** Replication factors and min.insync.replicas, of the brokers' settings and of existing topics. */
export function checkReplication(facts: Facts): Finding[] {
  const { nodes, cluster } = facts;
  const topics = cluster?.topics ?? [];
  // A broker.id that only a file mentions may be a mistake.
  const ids = new Set([
    ...(cluster?.brokers.filter(({ registered }) => registered).map(({ id }) => id) ?? []),
    ...topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)),
  ]);
  const known = cluster?.topics === undefined ? undefined : Math.max(1, ids.size);
  const members = nodes.map(({ broker }) =>
    broker?.settings === undefined ? 0 : parseConnectString(broker.settings.zookeeperConnect).servers.length,
  );
  // More replicas than machines protect against nothing.
  const machines = machineCount(ids, machinesIn(facts));
  const safeFactor = advisedFactor(rackLayoutOf(facts));
  const size = { known, safeFactor, planned: known !== undefined && known > 1 ? machines : maxOf(members, 1) };
  // Brokers with the same mistake share one finding.
  const merged = new Map<string, { finding: Finding; places: string[] }>();
  for (const place of placesOf(facts)) {
    for (const finding of checkSettings(place, size, topics)) {
      const key = finding.message + finding.fix;
      const before = merged.get(key);
      const commands = [...new Set([...(before?.finding.commands ?? []), ...finding.commands])];
      merged.set(key, { finding: { ...finding, commands }, places: [...(before?.places ?? []), place.name] });
    }
  }
  return [
    ...Array.from(merged.values(), ({ finding, places }) => ({
      ...finding,
      message: `${finding.message} Found in: ${someOf(places)}.`,
    })),
    ...checkTopics(topics, machines, safeFactor),
  ];
}

interface Place {
  readonly name: string;
  readonly settings: ReplicationSettings;
  readonly running: BrokerFacts | undefined;
}

function placesOf({ nodes, cluster }: Facts): Place[] {
  const brokers = cluster?.brokers ?? [];
  const files = nodes.flatMap(({ broker }): Place[] => {
    if (broker?.settings === undefined) return [];
    const { id, replication } = broker.settings;
    const running = brokers.find((other) => other.id === id);
    return [{ name: broker.file, settings: { ...replication, ...running?.dynamicSettings }, running }];
  });
  return [
    ...files,
    ...brokers.map((running) => ({ name: `running broker ${running.id}`, settings: running.settings, running })),
  ];
}

const FACTORS = [
  { key: "default.replication.factor", topic: undefined, holds: "an automatically created topic" },
  { key: "offsets.topic.replication.factor", topic: OFFSETS_TOPIC, holds: "the offsets of consumer groups" },
  { key: "transaction.state.log.replication.factor", topic: TRANSACTIONS_TOPIC, holds: "the state of transactions" },
] as const;

function setEverywhere(key: ReplicationKey, value: number): string {
  return `Set ${key}=${value} in server.properties on every server, and restart the brokers one at a time.`;
}

/** The fix and its commands. Only min.insync.replicas can be changed while a broker runs, and that overrides the file. */
function fixOf(broker: BrokerFacts | undefined, key: ReplicationKey, value: number): [string, ...string[]] {
  if (broker?.dynamicSettings[key] === undefined) return [setEverywhere(key, value)];
  const isOwn = broker.ownSettings?.[key] !== undefined;
  const fix = isOwn
    ? `Set ${key}=${value} in the broker's settings in the console, or with the command below.`
    : `Set ${key}=${value} as the cluster's default, with the command below.`;
  return [
    `${fix} The present value was set in that way, and overrides server.properties.`,
    "kafka-configs.sh --bootstrap-server BROKER --alter " +
      `${isOwn ? `--broker ${broker.id}` : "--broker-defaults"} --add-config ${key}=${value}`,
  ];
}

function checkSettings(
  { settings, running }: Place,
  { known, planned, safeFactor }: Size,
  topics: readonly TopicFacts[],
): Finding[] {
  const findings: Finding[] = [];
  const advised = Math.min(safeFactor, planned);
  for (const { key, topic, holds } of FACTORS) {
    const factor = settings[key];
    // Once an internal topic exists, its own replicas count.
    if (factor === undefined || topics.some(({ name }) => name === topic)) continue;
    if (factor === 1 && planned > 1) {
      const message = `${key} is 1, so the loss of one server can lose ${holds}.`;
      findings.push(warning("replication-factor-one", message, setEverywhere(key, advised)));
    } else if (known !== undefined && factor > known)
      findings.push(
        // Many clusters never use transactions.
        (topic === TRANSACTIONS_TOPIC ? warning : problem)(
          "replication-factor-too-high",
          `${key} is ${factor}, but the cluster has ${counted(known, "broker")}, so it cannot store ${holds}.`,
          `Start ${counted(factor - known, "more broker")}. If there are no more: ${setEverywhere(key, known)}`,
        ),
      );
  }
  const minimum = settings["min.insync.replicas"];
  for (const [factorKey, minimumKey] of [
    ["default.replication.factor", "min.insync.replicas"],
    ["offsets.topic.replication.factor", "min.insync.replicas"],
    ["transaction.state.log.replication.factor", "transaction.state.log.min.isr"],
  ] as const) {
    const [factor, needed] = [settings[factorKey], settings[minimumKey]];
    if (factor === undefined || needed === undefined || needed < Math.max(2, factor)) continue;
    const fix =
      advised > needed ? fixOf(running, factorKey, advised) : fixOf(running, minimumKey, Math.max(1, factor - 1));
    const shown = `${minimumKey} is ${needed} and ${factorKey} is ${factor}, so writes with acks=all fail`;
    findings.push(
      needed > factor
        ? problem(
            "min-isr-too-high",
            `${shown} whenever one replica is down, and always on Apache Kafka 2.7.1.`,
            ...fix,
          )
        : warning("min-isr-no-margin", `${shown} whenever one replica is down.`, ...fix),
    );
  }
  if (minimum === 1 && planned >= 3) {
    const [fix, ...commands] = fixOf(running, "min.insync.replicas", 2);
    findings.push(
      warning(
        "min-isr-one",
        "min.insync.replicas is 1, so a write with acks=all may be acknowledged with a single copy.",
        `${fix} First make sure that default.replication.factor is ${advised}, and that ` +
          "each topic with fewer replicas has its own min.insync.replicas=1.",
        ...commands,
      ),
    );
  }
  return findings;
}

function factorOf({ partitions }: TopicFacts): number {
  return partitions.reduce((least, partition) => Math.min(least, replicationFactor(partition)), Infinity);
}

function checkTopics(all: readonly TopicFacts[], machines: number, safeFactor: number): Finding[] {
  const topics = usersFirstBy(all, ({ name }) => name);
  const findings: Finding[] = [];
  const advised = Math.min(safeFactor, machines);
  const single = machines > 1 ? topics.filter((topic) => factorOf(topic) === 1).map(({ name }) => name) : [];
  const ordinary = single.filter((name) => name !== OFFSETS_TOPIC && name !== TRANSACTIONS_TOPIC);
  const raise = (topic: string): string => `odradek topics alter ${shellWord(topic)} --replication-factor ${advised}`;
  if (ordinary[0] !== undefined)
    findings.push(
      warning(
        "single-replica-topics",
        `${counted(ordinary.length, "topic")} with one replica, which is lost with its server: ${someOf(ordinary)}.`,
        "Add replicas to each of them. Clients can go on meanwhile.",
        raise(ordinary[0]),
      ),
    );
  for (const { topic, holds } of FACTORS) {
    const found = topics.find(({ name }) => name === topic);
    if (found === undefined || factorOf(found) >= Math.min(REPLICAS_MAX, machines)) continue;
    const [code, risk] =
      factorOf(found) === 1
        ? ["single-replica-internal-topic", "one replica, so the loss of one server can lose"]
        : ["two-replica-internal-topic", "two replicas, so while one server is down, only one other holds"];
    const fix = "Add replicas to it. Clients can go on meanwhile.";
    findings.push(warning(code, `${found.name} has ${risk} ${holds}.`, fix, raise(found.name)));
  }
  const lower = (topic: TopicFacts): string =>
    "kafka-configs.sh --bootstrap-server BROKER --alter " +
    `--topic ${shellWord(topic.name)} --add-config min.insync.replicas=${Math.max(1, factorOf(topic) - 1)}`;
  const report = (make: typeof problem, code: string, what: string, found: readonly TopicFacts[]): void => {
    if (found.length === 0) return;
    const message = `${counted(found.length, "topic")} with ${what}: ${someOf(found.map(({ name }) => name))}.`;
    findings.push(make(code, message, "Lower it for each topic, as in:", ...found.slice(0, 1).map(lower)));
  };
  report(
    problem,
    "topic-min-isr-too-high",
    "fewer replicas than min.insync.replicas, where acks=all cannot make that many copies (and fails on Apache Kafka 2.7.1)",
    topics.filter((topic) => (topic.minInsyncReplicas ?? 0) > factorOf(topic)),
  );
  report(
    warning,
    "topic-min-isr-no-margin",
    "min.insync.replicas equal to the replicas, where writes with acks=all fail whenever one is down",
    topics.filter((topic) => factorOf(topic) > 1 && topic.minInsyncReplicas === factorOf(topic)),
  );
  return findings;
}
