import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../kafka/protocol/internal-topics.ts";
import { minOf } from "../../lib/collections/lists.ts";
import { counted } from "../../lib/text/wording.ts";
import type { BrokerFacts } from "./facts.ts";

/** The first client that needs a coordinator has its topic created, which usually takes a running broker for each replica. */

const FACTOR_KEYS = {
  [GROUP_METADATA_TOPIC]: "offsets.topic.replication.factor",
  [TRANSACTION_STATE_TOPIC]: "transaction.state.log.replication.factor",
} as const;

/** `status` gives this as JSON. */
export interface UncreatableTopic {
  readonly topic: keyof typeof FACTOR_KEYS;
  readonly replicas: number;
  /** What each replica needs one of, and how many of those are up. */
  readonly needs: "broker" | "rack";
  readonly available: number;
}

type Broker = Pick<BrokerFacts, "registered" | "rack" | "settings" | "oneReplicaPerRack" | "creatableTopics">;

/** The coordinators' topics that do not exist, and cannot be created until brokers that are down have returned. */
export function uncreatableTopics(
  brokers: readonly Broker[],
  topics: readonly { readonly name: string }[] | undefined,
): UncreatableTopic[] {
  const live = brokers.filter(({ registered }) => registered);
  if (topics === undefined || live.length === brokers.length) return [];
  const racks = new Set(live.flatMap(({ rack }) => rack ?? []));
  const countsRacks = racks.size > 0 && live.some(({ oneReplicaPerRack }) => oneReplicaPerRack === true);
  const [needs, available] = countsRacks ? (["rack", racks.size] as const) : (["broker", live.length] as const);
  return ([GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC] as const).flatMap((topic) => {
    const factors = live.flatMap(({ settings }) => settings[FACTOR_KEYS[topic]] ?? []);
    if (factors.length === 0 || topics.some(({ name }) => name === topic)) return [];
    if (live.some(({ creatableTopics }) => creatableTopics?.includes(topic) === true)) return [];
    const replicas = minOf(factors);
    return available < replicas && replicas <= brokers.length ? { topic, replicas, needs, available } : [];
  });
}

export function uncreatableText({ topic, replicas, needs, available }: UncreatableTopic): string {
  const users = topic === GROUP_METADATA_TOPIC ? "Consumer groups" : "Transactions";
  return (
    `${users} cannot start: ${topic} does not exist yet, and creating it needs ${counted(replicas, needs)}, ` +
    `but only ${available} ${available === 1 ? "is" : "are"} up.`
  );
}

export function factorKeyOf({ topic }: UncreatableTopic): string {
  return FACTOR_KEYS[topic];
}
