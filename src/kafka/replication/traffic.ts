/**
 * Client traffic counters for one topic, or for all topics. Source: BrokerTopicMetrics in KafkaRequestHandler.scala.
 */
export class TopicTraffic {
  messagesIn = 0;
  bytesIn = 0;
  /** Bytes sent to consumers. */
  bytesOut = 0;
  /** Bytes of batches rejected as too large. */
  bytesRejected = 0;
  /** This and the next three count once per partition in a request. */
  produceRequests = 0;
  produceFailures = 0;
  fetchRequests = 0;
  fetchFailures = 0;
}

/** A broker's traffic counters. Partitions hold direct references to them, so the data path does no lookups. */
export class BrokerTraffic {
  readonly all = new TopicTraffic();
  replicationBytesIn = 0;
  replicationBytesOut = 0;
  isrExpands = 0;
  isrShrinks = 0;
  isrFailures = 0;
  readonly #topics = new Map<string, TopicTraffic>();

  /** Topics that have, or had, a replica on this broker. */
  get topics(): ReadonlyMap<string, TopicTraffic> {
    return this.#topics;
  }

  topic(name: string): TopicTraffic {
    const known = this.#topics.get(name);
    if (known !== undefined) return known;
    const created = new TopicTraffic();
    this.#topics.set(name, created);
    return created;
  }

  /** Drops the counters of a topic that no longer has a replica here. `all` is unaffected. */
  forget(name: string): void {
    this.#topics.delete(name);
  }
}

/** Counts a partition's traffic towards both its topic and the broker. */
export class PartitionTraffic {
  readonly topic: TopicTraffic;
  readonly broker: BrokerTraffic;

  constructor(topic: string, broker: BrokerTraffic) {
    this.topic = broker.topic(topic);
    this.broker = broker;
  }

  appended(messages: number, bytes: number): void {
    const {
      topic,
      broker: { all },
    } = this;
    topic.produceRequests++;
    all.produceRequests++;
    topic.messagesIn += messages;
    all.messagesIn += messages;
    topic.bytesIn += bytes;
    all.bytesIn += bytes;
  }

  /** `bytes` is the size of an oversized batch, or 0. `failed` marks an unexpected error. */
  refused(bytes: number, failed: boolean): void {
    const {
      topic,
      broker: { all },
    } = this;
    topic.produceRequests++;
    all.produceRequests++;
    topic.bytesRejected += bytes;
    all.bytesRejected += bytes;
    if (!failed) return;
    topic.produceFailures++;
    all.produceFailures++;
  }

  fetched(bytes: number, failed: boolean): void {
    const {
      topic,
      broker: { all },
    } = this;
    topic.fetchRequests++;
    all.fetchRequests++;
    topic.bytesOut += bytes;
    all.bytesOut += bytes;
    if (!failed) return;
    topic.fetchFailures++;
    all.fetchFailures++;
  }
}
