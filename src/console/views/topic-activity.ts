import type { Admin } from "../../admin/admin.ts";
import type { ApplicationFinding } from "../../admin/applications/finding.ts";
import type { RefusalFacts } from "../../admin/applications/refusals.ts";
import { surveyTopics } from "../../admin/applications/survey-topics.ts";
import { topicFindings } from "../../admin/applications/topic-findings.ts";
import type { TopicWrites } from "../../admin/applications/topic-writes.ts";
import { describedTopics } from "../../kafka/client/admin/cluster-admin.ts";

/** How a topic is written to, from the same facts and findings as `odradek topics describe`. */

export interface TopicActivityView extends Omit<RefusalFacts, "failedLogins"> {
  /** The ages count back from this time. */
  readonly atMs: number;
  readonly findings: readonly ApplicationFinding[];
  /** Null unless every partition's leader has responded. */
  readonly writes: TopicWrites | null;
}

/** For how long the writes are measured on brokers that keep no history. */
const OBSERVE_MS = 2000;

/** The topic need not exist, because that may be why its writes are refused. */
export async function topicActivity(admin: Admin, topic: string): Promise<TopicActivityView> {
  const topics = describedTopics(await admin.client.metadata([topic]), []);
  const facts = await surveyTopics(admin, topics, { names: [topic], observeMs: OBSERVE_MS });
  const { writes, refusals, brokersWithoutHistory, silentBrokers } = facts;
  return {
    atMs: admin.client.host.clock.wallMs(),
    findings: topicFindings(facts),
    writes: writes[0] ?? null,
    refusals,
    brokersWithoutHistory,
    silentBrokers,
  };
}
