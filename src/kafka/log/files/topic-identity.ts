/**
 * Tells a topic from an earlier one of the same name, which Kafka 2.7.1's protocol cannot. Each field stands for the
 * creation of a znode. Apache's own topic ids would not do: its controllers assign and drop them at upgrades.
 */
export interface TopicIdentity {
  /** Of /cluster/id. It changes, with every topic's, when the znodes are copied to another ensemble. */
  readonly cluster: string;
  readonly topic: string;
}

/** Neither this nor the next is true if an identity is unknown, or if the two are from different ensembles. */
export function isSameTopic(stored: TopicIdentity | undefined, current: TopicIdentity | undefined): boolean {
  return stored !== undefined && stored.cluster === current?.cluster && stored.topic === current.topic;
}

export function isOtherTopic(stored: TopicIdentity | undefined, current: TopicIdentity | undefined): boolean {
  return stored !== undefined && stored.cluster === current?.cluster && stored.topic !== current.topic;
}
