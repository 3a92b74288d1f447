import { counted, lineIf, someOf } from "../../lib/text/wording.ts";
import { operand } from "../../lib/text/shell-word.ts";
import type { ApplicationFinding } from "./finding.ts";
import { refusalFindings } from "./refusal-findings.ts";
import type { SuspectTopic, TopicFacts } from "./survey-topics.ts";
import type { TopicWrites } from "./topic-writes.ts";

/** Refused writes, then hot partitions. */
export function topicFindings({ refusals, writes, suspects }: TopicFacts): ApplicationFinding[] {
  const suspectsByName = new Map(suspects.map((suspect) => [suspect.topic, suspect]));
  const underMinIsr = new Set(suspects.filter(({ isUnderMinIsr }) => isUnderMinIsr).map(({ topic }) => topic));
  return [
    ...refusalFindings(refusals, underMinIsr),
    ...writes.flatMap((written) => hotPartition(written, suspectsByName.get(written.topic)) ?? []),
  ];
}

function hotPartition(writes: TopicWrites, suspect: SuspectTopic | undefined): ApplicationFinding | undefined {
  const { topic, partitions, leading, windowMs } = writes;
  const hot = partitions.find(({ partition }) => partition === leading);
  if (hot === undefined || suspect?.isCompacted !== false) return undefined;
  // Records without a key go to one partition until a batch is full, and the brokers do not know the batch.size.
  if (suspect.isKeyed !== true) return undefined;
  const total = partitions.reduce((sum, { written }) => sum + written, 0);
  return {
    severity: "warning",
    code: "partition-hot",
    topic,
    partition: hot.partition,
    message:
      `Partition ${hot.partition} of topic ${topic} received ${Math.round(100 * hot.share)} % of the records in the ` +
      `last ${windowMs / 1000} seconds (${hot.written} of ${total}), although the topic has ${partitions.length} ` +
      "partitions. The consumer that has this partition does most of the work.",
    fix:
      "Records with the same key go to the same partition, so more partitions or consumers will not help. Choose " +
      "a key with more values, or none if the order does not matter. This shows the most frequent keys:",
    commands: [`odradek topics describe --keys ${operand(topic)}`],
  };
}

/** What the survey could not see. */
export function topicGaps({
  brokersWithoutHistory,
  silentBrokers,
  omittedTopics,
  writes,
  suspects,
}: TopicFacts): string[] {
  const uneven = new Set(writes.filter(({ leading }) => leading !== null).map(({ topic }) => topic));
  const unjudged = suspects.filter(
    ({ topic, isCompacted, isKeyed }) => (isCompacted === null || isKeyed === null) && uneven.has(topic),
  );
  const named = (ids: readonly number[]): string => `${ids.length === 1 ? "broker" : "brokers"} ${someOf(ids)}`;
  return [
    ...lineIf(
      brokersWithoutHistory.length > 0,
      `Refused writes, failed logins and hot partitions are not reported for ${named(brokersWithoutHistory)}, because Apache Kafka ` +
        'keeps no history of them. "odradek topics describe --writes" measures the shares.',
    ),
    ...lineIf(
      unjudged.length > 0,
      `One partition gets most of the writes to ${someOf(unjudged.map(({ topic }) => topic))}. That is normal for a ` +
        "compacted topic and for records without keys, and this user could not read the configs or records that would tell.",
    ),
    ...lineIf(silentBrokers.length > 0, `The writes to ${named(silentBrokers)} are unknown, for lack of a response.`),
    ...lineIf(
      omittedTopics > 0,
      `The cluster is large, so the search for hot partitions left out ${counted(omittedTopics, "topic")}. ` +
        '"odradek topics describe NAME" checks one.',
    ),
  ];
}
