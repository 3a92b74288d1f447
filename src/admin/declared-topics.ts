import type { ClusterAdmin, NewTopic } from "../kafka/client/admin/cluster-admin.ts";
import { OperationalError, UsageError } from "../lib/error.ts";
import { createTopic } from "./topics.ts";

const DECLARATION =
  /^([\w.-]{1,249})(?::([1-9]\d{0,5})?(?::([1-9]\d{0,3})?(?::((?:compact|delete)(?:,(?:compact|delete))?))?)?)?$/;

/** Parses `name[:partitions[:replicas[:cleanup.policy]]]`. What is left out is the broker's default. Throws ERR_USAGE. */
export function parseDeclaredTopic(text: string): NewTopic {
  const [, name, partitions, replicas, policy] = DECLARATION.exec(text) ?? [];
  if (name === undefined || name === "." || name === "..")
    throw new UsageError(
      `expected name[:partitions[:replicas[:compact]]], such as orders:6:3, not ${text}. ` +
        "A name has up to 249 letters, digits, dots, underscores and hyphens",
    );
  return {
    name,
    partitions: partitions === undefined ? undefined : Number(partitions),
    replicationFactor: replicas === undefined ? undefined : Number(replicas),
    configs: new Map(policy === undefined ? [] : [["cleanup.policy", policy]]),
  };
}

/** Creates the topic unless it exists, in which case it is left as it is. Resolves with whether it was created. */
export async function declareTopic(admin: ClusterAdmin, topic: NewTopic): Promise<boolean> {
  try {
    return await createTopic(admin, topic, { ifNotExists: true });
  } catch (cause) {
    if (!(cause instanceof OperationalError)) throw cause;
    throw new OperationalError(cause.code, `cannot create the topic ${topic.name}: ${cause.message}`, { cause });
  }
}
