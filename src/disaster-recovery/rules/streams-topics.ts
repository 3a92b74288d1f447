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
 * The internal topics that `group` has among `topics`, if it is a Streams application. Names cannot tell the store "eu-totals" of
 * "shop" from the store "totals" of "shop-eu", so such a topic counts for both.
 */
export function streamsTopicsOf(group: string, topics: readonly string[]): string[] {
  const prefix = `${group}-`;
  return topics.filter((topic) => topic.startsWith(prefix) && isStreamsTopic(topic.slice(prefix.length)));
}
