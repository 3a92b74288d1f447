import type { Host } from "../../host/host.ts";
import { within } from "../../host/wait.ts";
import type { ListedGroup } from "../../kafka/client/admin/group-admin.ts";
import type { ClientSecurity } from "../../kafka/client/connection/security.ts";
import { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { counted, lineIf } from "../../lib/text/wording.ts";
import { adminOf, type Admin } from "../admin.ts";
import { isUp, type ClusterFacts } from "../health/facts.ts";
import { surveyIdleRules, type IdleRules } from "../rules/idle-rules.ts";
import type { ApplicationFinding } from "./finding.ts";
import { groupFindings, undecidedLines } from "./group-findings.ts";
import { surveyGroups, type GroupFacts } from "./group-survey.ts";
import { loginFindings } from "./login-findings.ts";
import { surveyTopics, type TopicFacts } from "./survey-topics.ts";
import { topicFindings, topicGaps } from "./topic-findings.ts";

/** What the brokers know of all applications that the caller may describe. */
export interface ApplicationFacts {
  /** Undefined if the survey of the topics failed or ran out of time. */
  readonly topics: TopicFacts | undefined;
  readonly groups: readonly GroupFacts[];
  /** How many groups were listed. Those beyond `groups` were left out for the survey's limit or time. */
  readonly groupCount: number;
  /** Whether every broker has listed its groups. */
  readonly hasAllGroups: boolean;
  /** Only `surveyApplicationsOf` looks for them. */
  readonly idleRules?: IdleRules | undefined;
}

const GROUPS_MAX = 1000;
const GROUPS_PER_ROUND = 200;
const REQUEST_TIMEOUT_MS_MAX = 3000;
/** The whole survey may take this many timeouts, so that a broker that hangs leaves time for the others. */
const TIMEOUTS_MAX = 3;

/** Ends after `timeoutMs` with what it has, and no operational failure rejects it. */
export async function surveyApplications(admin: Admin, timeoutMs: number): Promise<ApplicationFacts> {
  const { timers } = admin.client.host;
  const found = { groups: [] as GroupFacts[], groupCount: 0, hasAllGroups: false };
  let isLate = false;
  const ofGroups = async (): Promise<void> => {
    await admin.client.metadata([]);
    const lists = await Promise.all(
      admin.client.brokerIds.map((id) => admin.groups.listOn(id).catch(ignoreOperational)),
    );
    const ids = activeFirst(lists.flatMap((list) => list ?? []));
    found.groupCount = ids.length;
    found.hasAllGroups = !lists.includes(undefined);
    for (let at = 0; at < Math.min(ids.length, GROUPS_MAX); at += GROUPS_PER_ROUND) {
      if (isLate) return;
      found.groups = found.groups.concat(await surveyGroups(admin, ids.slice(at, at + GROUPS_PER_ROUND)));
    }
  };
  const ofTopics = async (): Promise<TopicFacts> =>
    surveyTopics(admin, await admin.cluster.topics({ internal: false }));
  const [topics] = await Promise.all([
    within(timers, timeoutMs, ofTopics().catch(ignoreOperational)),
    within(timers, timeoutMs, ofGroups().catch(ignoreOperational)),
  ]);
  isLate = true;
  return { topics, ...found };
}

/** Like `surveyApplications`, with a client of its own. `timeoutMs` is for each response. Undefined if no broker is up. */
export async function surveyApplicationsOf(
  host: Host,
  cluster: ClusterFacts | undefined,
  security: ClientSecurity | undefined,
  timeoutMs: number,
): Promise<ApplicationFacts | undefined> {
  const bootstrap = cluster?.brokers.filter(isUp).flatMap(({ advertised }) => advertised?.address ?? []) ?? [];
  if (bootstrap.length === 0) return undefined;
  const requestTimeoutMs = Math.min(timeoutMs, REQUEST_TIMEOUT_MS_MAX);
  const options = { host, bootstrap, security, requestTimeoutMs, retryTimeoutMs: requestTimeoutMs };
  await using client = new KafkaClient({ ...options, clientId: "odradek", keepsBroker: true, random: host.random });
  const [admin, surveyMs] = [adminOf(client, requestTimeoutMs), TIMEOUTS_MAX * requestTimeoutMs];
  const [facts, idleRules = { acls: undefined, quotas: undefined }] = await Promise.all([
    surveyApplications(admin, surveyMs),
    within(host.timers, surveyMs, surveyIdleRules(admin)),
  ]);
  return { ...facts, idleRules };
}

/** Share groups have no rebalances or committed offsets. An empty group may be between two crashes of its only member. */
function activeFirst(listed: readonly ListedGroup[]): string[] {
  const rank = ({ state }: ListedGroup): number => (state === "Empty" ? 2 : state === "Stable" ? 1 : 0);
  return listed
    .filter(({ type }) => type !== "share")
    .toSorted((a, b) => rank(a) - rank(b) || (a.groupId < b.groupId ? -1 : 1))
    .map(({ groupId }) => groupId);
}

export function applicationFindings({ topics, groups }: ApplicationFacts): ApplicationFinding[] {
  return [
    ...loginFindings(topics?.failedLogins ?? []),
    ...groups.flatMap(groupFindings),
    ...(topics === undefined ? [] : topicFindings(topics)),
  ];
}

/** What the survey could not see. */
export function applicationGaps({ topics, groups, groupCount, hasAllGroups }: ApplicationFacts): string[] {
  const countOf = (wanted: GroupFacts["history"]): number => groups.filter(({ history }) => history === wanted).length;
  const unsupported = countOf("unsupported");
  const unchecked = groupCount - groups.length + countOf("unavailable");
  return [
    ...lineIf(
      unsupported > 0,
      `Rebalances and stuck partitions are not reported for ${counted(unsupported, "group")}, because Apache Kafka ` +
        "keeps no history of them.",
    ),
    ...lineIf(
      unchecked > 0,
      `This check left out ${unchecked} of ${counted(groupCount, "group")}. "odradek groups describe NAME" checks one.`,
    ),
    ...undecidedLines(groups),
    ...lineIf(!hasAllGroups, "Some groups may be missing, because not every broker listed its own."),
    ...(topics === undefined
      ? ['The writes could not be checked in time. "odradek topics describe --writes" waits longer.']
      : topicGaps(topics)),
  ];
}
