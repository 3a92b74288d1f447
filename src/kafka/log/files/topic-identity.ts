import type { Disk } from "../../../host/disk.ts";
import { writeFileSync } from "../../../host/durable-file.ts";
import { readTextFile } from "./checkpoint.ts";
import { TOPIC_IDENTITY_FILE } from "./names.ts";

/**
 * Tells a topic from an earlier one of the same name, which Kafka 2.7.1's protocol cannot. Each field stands for the
 * creation of a znode. Apache's own topic ids would not do: its controllers assign and drop them at upgrades.
 */
export interface TopicIdentity {
  /** Of /cluster/id. It changes, with every topic's, when the znodes are copied to another ensemble. */
  readonly cluster: string;
  readonly topic: string;
}

/** Undefined if the file is missing or incomplete, as in a log that Apache Kafka created. */
export async function readTopicIdentity(disk: Disk, directory: string): Promise<TopicIdentity | undefined> {
  const [, cluster, topic] =
    /^(\S+) (\S+)\n$/.exec(await readTextFile(disk, `${directory}/${TOPIC_IDENTITY_FILE}`)) ?? [];
  return cluster === undefined || topic === undefined ? undefined : { cluster, topic };
}

/** Without an fsync, because a broker does this for thousands of logs. It does so again if the file is lost. */
export function writeTopicIdentity(disk: Disk, directory: string, { cluster, topic }: TopicIdentity): void {
  writeFileSync(disk, `${directory}/${TOPIC_IDENTITY_FILE}`, Buffer.from(`${cluster} ${topic}\n`));
}

/** Neither this nor the next is true if an identity is unknown, or if the two are from different ensembles. */
export function isSameTopic(stored: TopicIdentity | undefined, current: TopicIdentity | undefined): boolean {
  return stored !== undefined && stored.cluster === current?.cluster && stored.topic === current.topic;
}

export function isOtherTopic(stored: TopicIdentity | undefined, current: TopicIdentity | undefined): boolean {
  return stored !== undefined && stored.cluster === current?.cluster && stored.topic !== current.topic;
}
