import { aclsThroughBrokers, listAcls } from "../admin/acls.ts";
import type { Admin } from "../admin/admin.ts";
import { listQuotas } from "../admin/quotas.ts";
import { hasOurThrottle } from "../admin/rebalance/throttle.ts";
import { ownTopicsAmong } from "../admin/registry-topics.ts";
import { configValues, describeTopicKeys, ownTopicConfigs } from "../admin/retention/topic-configs.ts";
import { loginNames } from "../disaster-recovery/backup/user-names.ts";
import type { Values } from "../disaster-recovery/rules/merge.ts";
import { offeredAcls } from "../disaster-recovery/rules/policies.ts";
import type { TopicDescription } from "../kafka/client/admin/cluster-admin.ts";
import { describeScramUsers } from "../kafka/client/admin/scram-users.ts";
import { brokerError } from "../kafka/client/kafka-client.ts";
import { saysProtected } from "../kafka/config/protection.ts";
import type { Acl } from "../kafka/protocol/acls.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { PROTECTED_CONFIG } from "../kafka/protocol/extensions.ts";
import type { Quota } from "../kafka/protocol/quotas.ts";
import type { ScramMechanism } from "../kafka/security/sasl/mechanism.ts";
import { must } from "../lib/assert.ts";
import { errorCode, toError } from "../lib/error.ts";
import { isReservedTopic } from "./declared.ts";

export interface PresentTopic {
  readonly name: string;
  readonly partitions: number;
  /** Of the first partition, once its move has ended. */
  readonly replicationFactor: number;
  /** Of each partition, before and after its move. */
  readonly replicaCounts: readonly number[];
  /** Whether moves have ended, and nobody has removed their throttle. */
  readonly hasIdleThrottle: boolean;
  readonly own: Values;
  readonly isCompacted: boolean;
  readonly isProtected: boolean;
  /** Whether the cluster or a schema registry keeps its state in it. */
  readonly isOwn: boolean;
  /** Whether that is unknown, because its first record is out of reach. */
  readonly mayBeOwn: boolean;
  /** Set if its configs are unknown. */
  readonly problem: Error | undefined;
}

export interface PresentUser {
  readonly name: string;
  readonly mechanisms: readonly ScramMechanism[];
  readonly iterations: number;
}

export const SECTIONS = ["users", "acls", "quotas"] as const;
export type Section = (typeof SECTIONS)[number];

export interface Survey {
  readonly topics: readonly PresentTopic[];
  readonly users: readonly PresentUser[];
  readonly acls: readonly Acl[];
  /** Describes those that `acls` cannot hold. */
  readonly newerAcls: ReadonlySet<string>;
  readonly quotas: readonly Quota[];
  /** The sections that the brokers did not list. They are empty above. */
  readonly refused: ReadonlyMap<Section, Error>;
}

export interface Scope {
  readonly hasTopic: (name: string) => boolean;
  readonly sections: readonly Section[];
}

/** Whether the cluster has no such things at all, as opposed to hiding them from this login. */
export function isUnsupported(error: Error): boolean {
  return errorCode(error) === "SECURITY_DISABLED" || errorCode(error) === "ERR_UNSUPPORTED_VERSION";
}

export async function surveyCluster(admin: Admin, { hasTopic, sections }: Scope): Promise<Survey> {
  const refused = new Map<Section, Error>();
  const list = async <T>(section: Section, read: () => Promise<T[]>): Promise<T[]> => {
    try {
      return sections.includes(section) ? await read() : [];
    } catch (thrown) {
      const error = toError(thrown);
      if (!isUnsupported(error) && errorCode(error) !== "CLUSTER_AUTHORIZATION_FAILED") throw error;
      refused.set(section, error);
      return [];
    }
  };
  const { client } = admin;
  const all = await admin.cluster.topics({ internal: true });
  const hasMoves = all.some(({ partitions }) =>
    partitions.some(({ adding, removing }) => adding.length + removing.length > 0),
  );
  const newerAcls = new Set<string>();
  const topics = await surveyTopics(
    admin,
    all.filter(({ name }) => hasTopic(name) && !isReservedTopic(name)),
    hasMoves,
  );
  return {
    topics,
    users: await list("users", () => surveyUsers(admin)),
    acls: offeredAcls("apply", await list("acls", () => listAcls(aclsThroughBrokers(client, newerAcls), [{}]))),
    newerAcls,
    quotas: await list("quotas", () => listQuotas(client)),
    refused,
  };
}

async function surveyUsers({ client }: Admin): Promise<PresentUser[]> {
  const listed = await describeScramUsers(client);
  const names = await loginNames(
    listed.map(({ user }) => user),
    async (name) => (await describeScramUsers(client, name)).length > 0,
  );
  const users = listed.map(({ credentials }, index) => ({
    name: must(names[index], "the user's name"),
    mechanisms: credentials.map(({ mechanism }) => mechanism).toSorted(),
    iterations: credentials.reduce((most, { iterations }) => Math.max(most, iterations), 0),
  }));
  return users.filter(({ mechanisms }) => mechanisms.length > 0).toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

async function surveyTopics(
  admin: Admin,
  topics: readonly TopicDescription[],
  hasMoves: boolean,
): Promise<PresentTopic[]> {
  const described = await describeTopicKeys(admin.cluster, topics);
  const { own: ownTopics, unchecked } = await ownTopicsAmong(admin, topics);
  return topics.map(({ name, partitions }, index) => {
    const { code, message, entries } = must(described[index], `the configs of topic ${name}`);
    const [first] = partitions;
    const failure = first === undefined ? ErrorCode.LEADER_NOT_AVAILABLE : code;
    const own = ownTopicConfigs(entries);
    const counts = partitions.flatMap(({ replicas, adding, removing }) => [
      replicas.length - adding.length,
      replicas.length - removing.length,
    ]);
    return {
      name,
      partitions: partitions.length,
      replicationFactor: first === undefined ? 0 : first.replicas.length - first.removing.length,
      replicaCounts: [...new Set(counts)],
      hasIdleThrottle: !hasMoves && hasOurThrottle(own),
      own,
      isCompacted: configValues(entries)["cleanup.policy"]?.includes("compact") === true,
      isProtected: saysProtected(own[PROTECTED_CONFIG]),
      isOwn: ownTopics.has(name),
      mayBeOwn: unchecked.has(name),
      problem:
        failure === ErrorCode.NONE ? undefined : brokerError(`failed to describe topic ${name}`, failure, message),
    };
  });
}
