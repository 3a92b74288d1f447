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
  /** Records converted from or to the formats 0 and 1. */
  produceConversions = 0;
  fetchConversions = 0;
}

/** A broker's traffic counters. Partitions hold direct references to them, so the data path does no lookups. */
export class BrokerTraffic {
  readonly all = new TopicTraffic();
  replicationBytesIn = 0;
  replicationBytesOut = 0;
  isrExpands = 0;
  isrShrinks = 0;
  isrFailures = 0;
  /** The sessions with fetches that their topics' counters do not include yet. */
  readonly unflushed = new Set<SessionTraffic>();
  readonly #topics = new Map<string, TopicTraffic>();

  /** Topics that have, or had, a replica on this broker. */
  get topics(): ReadonlyMap<string, TopicTraffic> {
    for (const session of this.unflushed) session.flush();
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
  /** Unlike `messagesIn`, it leaves out what a restore or a standby copies. */
  producedRecords = 0;

  constructor(topic: string, broker: BrokerTraffic) {
    this.topic = broker.topic(topic);
    this.broker = broker;
  }

  /** How many records producers have appended since the last call. */
  takeProducedRecords(): number {
    const records = this.producedRecords;
    this.producedRecords = 0;
    return records;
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

  converted(counter: "produceConversions" | "fetchConversions", records: number): void {
    this.topic[counter] += records;
    this.broker.all[counter] += records;
  }

  fetched(bytes: number, failed: boolean): void {
    this.topic.fetchRequests++;
    this.broker.all.fetchRequests++;
    this.sent(bytes, failed);
  }

  /** Like `fetched`, for a request that `SessionTraffic` counts. */
  sent(bytes: number, failed: boolean): void {
    const {
      topic,
      broker: { all },
    } = this;
    topic.bytesOut += bytes;
    all.bytesOut += bytes;
    if (!failed) return;
    topic.fetchFailures++;
    all.fetchFailures++;
  }
}

interface TopicShare {
  partitions: number;
  /** How many of the session's fetches the topic's counter includes. */
  flushed: number;
}

/**
 * Counts each fetch of a consumer's session once for every partition in it, without visiting them. The topics' counters
 * catch up when they are read.
 */
export class SessionTraffic {
  readonly #broker: BrokerTraffic;
  readonly #shares = new Map<TopicTraffic, TopicShare>();
  #partitions = 0;
  #fetches = 0;

  constructor(broker: BrokerTraffic) {
    this.#broker = broker;
  }

  /** A negative `count` removes partitions. */
  addPartitions(topic: TopicTraffic, count: number): void {
    const share = this.#shares.get(topic) ?? { partitions: 0, flushed: this.#fetches };
    this.#flushShare(topic, share);
    share.partitions += count;
    this.#partitions += count;
    if (share.partitions === 0) this.#shares.delete(topic);
    else this.#shares.set(topic, share);
  }

  fetched(): void {
    this.#fetches++;
    this.#broker.all.fetchRequests += this.#partitions;
    this.#broker.unflushed.add(this);
  }

  flush(): void {
    for (const [topic, share] of this.#shares) this.#flushShare(topic, share);
    this.#broker.unflushed.delete(this);
  }

  #flushShare(topic: TopicTraffic, share: TopicShare): void {
    topic.fetchRequests += share.partitions * (this.#fetches - share.flushed);
    share.flushed = this.#fetches;
  }
}
