import { isInternalTopic } from "../kafka/protocol/internal-topics.ts";
import { SCHEMAS_TOPIC } from "../schemas/topic.ts";

/** The topics that the cluster keeps for itself. The console's pages use this file too. */

export function isOwnTopic(name: string): boolean {
  return isInternalTopic(name) || name === SCHEMAS_TOPIC;
}

/** Keeps the order among users' topics, and among the others. */
export function usersFirstBy<Item>(items: readonly Item[], topicOf: (item: Item) => string): Item[] {
  return items.toSorted((a, b) => Number(isOwnTopic(topicOf(a))) - Number(isOwnTopic(topicOf(b))));
}

export function usersTopicsFirst<Item extends { readonly topic: string }>(items: readonly Item[]): Item[] {
  return usersFirstBy(items, ({ topic }) => topic);
}

/** The internal topics alone have more partitions than a message shows. The names are topic-partition. */
export function usersFirst(partitions: readonly string[]): string[] {
  return usersFirstBy(partitions, (name) => name.slice(0, name.lastIndexOf("-")));
}
