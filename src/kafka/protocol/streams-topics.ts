/**
 * Recognises the internal topics of Kafka Streams. An application's group is its application.id, and it names each internal topic
 * APPLICATION_ID-NAME-SUFFIX.
 */

const CHANGELOG = /.-changelog$/i;
/** A foreign-key join has two such topics. Their names are in upper case and have a number, unless the application has named the join. */
const REPARTITION = /.-(?:repartition|subscription-(?:registration|response)(?:-\d+)?-topic)$/i;

/** Whether the topic only passes records between an application's tasks, which delete them as they commit. */
export function isRepartitionTopic(topic: string): boolean {
  return REPARTITION.test(topic);
}

/** Kafka Streams creates, purges and deletes these by itself. */
export function isStreamsTopic(topic: string): boolean {
  return CHANGELOG.test(topic) || isRepartitionTopic(topic);
}

/**
 * The group whose internal topic this is. Names cannot tell the store "eu-totals" of "shop" from the store "totals" of "shop-eu", so
 * the longest of the `groups` counts.
 */
export function streamsOwnerOf(topic: string, groups: Pick<ReadonlySet<string>, "has">): string | undefined {
  if (!isStreamsTopic(topic)) return undefined;
  const prefixes = Array.from(topic.matchAll(/-/g), ({ index }) => topic.slice(0, index));
  return prefixes.findLast((group) => groups.has(group) && isStreamsTopic(topic.slice(group.length + 1)));
}
