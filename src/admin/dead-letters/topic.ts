import type { DescribedConfig } from "../../kafka/client/admin/cluster-admin.ts";
import { DEAD_LETTERS_LEVEL, SHARE_FEATURE } from "../../kafka/client/admin/share-group-admin.ts";
import { DeadLetterConfig } from "../../kafka/protocol/dead-letters.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { assertNever } from "../../lib/assert.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import type { Admin } from "../admin.ts";
import { configsOf } from "../configs.ts";

/** Brokers accept any name for a group's dead-letter topic, and check it only when a job has already failed. */

export type DeadLetterObstacle =
  | { readonly kind: "featureOff" | "oldBroker" | "illegalName" | "missing" | "notEnabled" | "compacted" }
  | { readonly kind: "prefix"; readonly prefix: string };

export interface DeadLetterTopic {
  readonly topic: string;
  /** Why brokers would not write to it. Leaves out what the user may not look at. */
  readonly obstacles: DeadLetterObstacle[];
}

type Configs = readonly Pick<DescribedConfig, "name" | "value">[];

function valueOf(configs: Configs | undefined, key: string): string | undefined {
  return configs?.find(({ name }) => name === key)?.value ?? undefined;
}

export function deadLetterTopicName(groupConfigs: Configs): string | undefined {
  return valueOf(groupConfigs, DeadLetterConfig.topicName) || undefined;
}

export function isCompacted(topicConfigs: Configs | undefined): boolean {
  return valueOf(topicConfigs, "cleanup.policy")?.includes("compact") === true;
}

/** Undefined if the group names none. */
export async function checkDeadLetterTopic(admin: Admin, groupConfigs: Configs): Promise<DeadLetterTopic | undefined> {
  const { client, cluster, shareGroups } = admin;
  const topic = deadLetterTopicName(groupConfigs);
  if (topic === undefined) return undefined;
  const { topics, brokers } = await client.metadata([topic]);
  const [level = DEAD_LETTERS_LEVEL, ofTopic, ofBrokers] = await Promise.all([
    shareGroups.featureLevel().catch(ignoreOperational),
    configsOf(cluster, { type: "topic", name: topic }).catch(ignoreOperational),
    Promise.all(
      brokers.map(({ nodeId }) =>
        configsOf(cluster, { type: "broker", name: String(nodeId) }).catch(ignoreOperational),
      ),
    ),
  ]);
  const described = ofBrokers.filter((configs) => configs !== undefined);
  const capable = described.filter((configs) => valueOf(configs, DeadLetterConfig.autoCreate) !== undefined);
  const [ofBroker] = capable;
  const prefix = valueOf(ofBroker, DeadLetterConfig.topicPrefix) ?? "";
  const code = topics[0]?.errorCode;
  const obstacles: DeadLetterObstacle[] = [];
  if (level < DEAD_LETTERS_LEVEL) obstacles.push({ kind: "featureOff" });
  if (capable.length < described.length) obstacles.push({ kind: "oldBroker" });
  if (code === ErrorCode.INVALID_TOPIC_EXCEPTION) obstacles.push({ kind: "illegalName" });
  if (!topic.startsWith(prefix)) obstacles.push({ kind: "prefix", prefix });
  if (code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && valueOf(ofBroker, DeadLetterConfig.autoCreate) !== "true")
    obstacles.push({ kind: "missing" });
  if (valueOf(ofTopic, DeadLetterConfig.groupEnable) === "false") obstacles.push({ kind: "notEnabled" });
  if (isCompacted(ofTopic)) obstacles.push({ kind: "compacted" });
  return { topic, obstacles };
}

export function obstacleText(topic: string, obstacle: DeadLetterObstacle): string {
  const enable = `${DeadLetterConfig.groupEnable}=true`;
  switch (obstacle.kind) {
    case "featureOff":
      return `the cluster has the feature turned off. Run kafka-features.sh upgrade --feature ${SHARE_FEATURE}=${DEAD_LETTERS_LEVEL}`;
    case "oldBroker":
      return "some brokers run a release without them. Finish the upgrade";
    case "illegalName":
      return "no topic can have this name. Use only letters, digits, dots, underscores and hyphens";
    case "prefix":
      return `its name must begin with "${obstacle.prefix}", the brokers' ${DeadLetterConfig.topicPrefix}`;
    case "missing":
      return `it does not exist. Run odradek topics create ${shellWord(topic)} --config ${enable}`;
    case "notEnabled":
      return `it does not allow them. Run odradek topics alter ${shellWord(topic)} --set ${enable}`;
    case "compacted":
      return (
        "it is compacted, so it refuses those without a key, and keeps only the last of each key. " +
        `Run odradek topics alter ${shellWord(topic)} --set cleanup.policy=delete`
      );
    default:
      return assertNever(obstacle);
  }
}
