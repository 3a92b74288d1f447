import { ROUNDS } from "../case.ts";
import { SINGLES_SECONDS_MIN } from "../cases/latency.ts";
import { SUSTAINED_MINUTES } from "../cases/sustained.ts";
import { PRODUCER_PROPS } from "../drivers/java.ts";
import { BACKLOG_SHARE_MAX, COMPILER_SHARE_MAX, PACED_SHARE_MAX } from "../meter.ts";
import { ROUND_SECONDS } from "../scale.ts";
import { versions } from "../settings.ts";

/** It is published together with a run, so that the manual never states one method beside the figures of another. */
export const METHOD = `- **Same terms.** All sides get the same clients and configuration (\`bench/settings.ts\`), and take turns on one
  machine, which they share with the client. There are three nodes, 12 partitions, three replicas, \`acks=all\` and
  \`min.insync.replicas=2\`. The consume rows read 1 GB with one replica, and compaction runs on one node. Brokers write to
  the page cache, and ZooKeeper members fsync. Apache's servers use the JVM options of Kafka's scripts.
- **Same checks.** On produce, every side verifies each batch's checksum, decompresses it if needed, and validates each
  record. On consume, Odradek verifies checksums [over TLS and at a first read](../internals/repair.md#checks-on-reads), and Apache never.
- **Rounds.** A value is the median of ${ROUNDS} rounds, with their range. A round measures for at least ${ROUND_SECONDS} s, and begins with
  nothing left to write back. Compaction and librdkafka's pass over the topic are shorter, and are repeated to fill it. On
  a shared machine, rounds of the same code can differ by a quarter, so a ratio near 1 can reverse. The machine's speed drifts
  further between cases, so compare figures only within a row.
- **Warm JVMs.** Each cluster is warmed up when it starts, and again with each case's own load. Before the latency
  rounds, a JVM has served ${SINGLES_SECONDS_MIN} s of single records. A JVM counts as compiling
  while its side's JIT compiler threads use ${100 * COMPILER_SHARE_MAX} % of the machine or more. Up to two more rounds
  replace those in which a peer was compiling. Start and idle memory use \
new processes on every side,
  and memory is read 10 s after the first record. In those two rows, Odradek runs on Node.js 26, as it does from a checkout.
- **The ratio** is Odradek ÷ the peer that did better in that row, Kafka ${versions.apache} or ${versions.kraft}: higher is better for MB/s
  and /s, lower for everything else. A row has no ratio if, in half of the rounds, that peer was compiling, or if it or
  Odradek was overloaded: ${100 * BACKLOG_SHARE_MAX} % of the records had not reached the consumer when the last one was sent, or
  the latency of single records was measured with the machine ${100 * PACED_SHARE_MAX} % busy or more.
  The ZooKeeper rows have three members and no brokers, and their peer is ZooKeeper ${versions.zookeeper}.
- **The sustained run** is one round of ${SUSTAINED_MINUTES} minutes. \`kafka-producer-perf-test\` of \
${versions.apache} sends 1 KB records at full speed
  (\`${PRODUCER_PROPS}\`), \`kafka-consumer-perf-test\` reads them, and retention keeps 200 MB
  of each partition. Every segment is written to the disk, which all three replicas share. Memory is read at its end.
- **Four groups** of one consumer each follow a producer of 1 KB records without keys, in 100 partitions. The clients
  are Java's, with their defaults. The rates are fixed, and are well below full speed. But clients batch less at such
  rates, so the higher one can saturate two slow cores. Latency counts from when a record was due, and
  includes the wait for a core.
- **Queues.** One JVM runs 16 share consumers of Java's client ${versions.kraft}, which accept a backlog of 100 B records from
  the page cache. Only acknowledgements that a broker has confirmed count. By default, a poll takes about 500
  records. In the other rows, it takes 10 and is followed by \`commitSync\`. Kafka ${versions.apache} has no share groups.
  \`fetch.max.bytes\` is lowered on both sides, because Apache Kafka is many times slower on a backlog with its default.
- **Clients.** The replay driver sends prepared requests and discards the responses, so that the servers get nearly the
  whole machine. It also drives the single-record rows. "Client" is the client's share of the machine in Odradek's rounds.
  "CPU" is the CPU time of all servers per GB or per record. Rates and CPU time count the bytes before compression.
`;
