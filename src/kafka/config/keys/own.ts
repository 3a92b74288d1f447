import { weakCertificateKeys } from "../../../host/tls/keys.ts";
import { boolean, int, long, string } from "../../../lib/config/key.ts";

/** Odradek's own configs. Apache's broker does not know them and starts anyway. */
export const ownKeys = {
  "odradek.fast.failover.enable": boolean(true, {
    doc:
      "Whether this broker and the others that enable it watch each other, " +
      "and move leaders when a process dies, a link between brokers is cut or a disk hangs. " +
      "If false, only a full disk or the end of a ZooKeeper session does, as in Kafka",
  }),
  "odradek.producer.id.min.idle.ms": int(900_000, {
    min: 1000,
    doc: "How long a producer must be idle before it may expire early to save memory; keep it above the clients' delivery.timeout.ms",
  }),
  "odradek.metrics.port": int(null, {
    min: 1,
    max: 65_535,
    doc: "Port that serves /metrics (Prometheus format) and /ready; disabled if unset",
  }),
  "odradek.metrics.host": string(null, {
    doc: "Host name or address to bind odradek.metrics.port to; all interfaces if unset",
  }),
  "odradek.metrics.loopback": boolean(false, {
    doc: "Whether odradek.metrics.port listens on localhost beside odradek.metrics.host",
  }),
  "odradek.metrics.compact": boolean(false, {
    doc: "Whether /metrics has only those series of single topics, partitions and groups that the alerts and the dashboard need",
  }),
  "odradek.metrics.group.offsets.max": int(10_000, {
    min: 0,
    doc: "Most committed offsets (one per group and partition) whose lag this broker's /metrics reports; 0 reports none",
  }),
  "odradek.replication.auto": boolean(false, {
    doc: "Whether an unset replication factor asks for at least as many replicas as zookeeper.connect has servers, up to 3",
  }),
  "odradek.offsets.topic.preferred.replicas": int(1, {
    min: 1,
    max: 32_767,
    doc:
      "If above offsets.topic.replication.factor, the offsets topic is created with a replica " +
      "for each live broker, up to this number; in its first 10 s, a broker waits for that many",
  }),
  "odradek.transaction.state.log.preferred.replicas": int(1, {
    min: 1,
    max: 32_767,
    doc:
      "Like odradek.offsets.topic.preferred.replicas, for the transaction topic; " +
      "if this gives it three replicas or more, its minimum ISR size is at least 2",
  }),
  "odradek.one.replica.per.rack": boolean(false, {
    doc:
      "Whether topics and partitions are refused if they have more replicas than there are racks with a live " +
      "broker; if false, racks then get several replicas, as in Kafka. Explicit assignments are not checked",
  }),
  "odradek.topic.protection.enable": boolean(true, {
    doc: "Whether this broker enforces the topic config odradek.protected; clusters for tests turn it off",
  }),
  ...weakCertificateKeys,
  "odradek.sendfile.enable": boolean(true, {
    doc:
      "Whether bytes that were written or verified within odradek.scrubber.period.ms " +
      "may go to plaintext consumers without another check; needs the scrubber",
  }),
  "odradek.sync.interval.ms": int(3000, {
    min: 0,
    doc:
      "Pause between two rounds of syncing the logs in the background, which limits what a power cut takes from them; " +
      "0 leaves them to the kernel, as in Apache Kafka",
  }),
  "odradek.writeback.max.bytes.per.second": long(40 * 1024 * 1024, {
    min: 0,
    doc:
      "On Linux, a broker that appends at most so many bytes per second starts writing each full MiB of a log to the disk " +
      "at once, which avoids the kernel's bursts; 0 always leaves that to the kernel. Under a seccomp filter, " +
      "it also needs the variable ODRADEK_ALLOW_SYNC_FILE_RANGE=yes, which our image and systemd unit set",
  }),
  "odradek.disk.reserve.bytes": long(null, {
    min: 0,
    doc:
      "Free space on a log directory's disk below which produce requests are refused; " +
      "if unset, a twentieth of the directory's logs and the free space together, " +
      "from 64 MiB (less on a small disk) to 1 GiB; 0 lets the disk fill, as in Apache Kafka",
  }),
  "odradek.set.aside.max.bytes": long(null, {
    min: 0,
    doc: "Most bytes of truncated records that each log directory keeps set aside, not counting whole logs; a tenth of its disk if unset",
  }),
  "odradek.recovery.wait.ms": long(180_000, {
    min: -1,
    doc:
      "After a power cut, how long a partition that may lack its last records waits " +
      "for its other replicas once a majority of them is back; -1 waits for all",
  }),
  "odradek.repair.io.max.bytes.per.second": long(100 * 1024 * 1024, {
    min: 1024,
    doc:
      "Most that all repairs together read per second, " +
      "from the disks and from other replicas, while their partitions have a working leader and their minimum ISR",
  }),
  "odradek.scrubber.enable": boolean(true, {
    doc: "Whether the broker verifies all its log segments in the background, and repairs the damage that it finds",
  }),
  "odradek.scrubber.period.ms": long(14 * 24 * 3_600_000, {
    min: 100,
    doc: "Time within which the scrubber reads every stored byte; one pass over the logs takes half of it",
  }),
  "odradek.scrubber.io.max.bytes.per.second": long(8 * 1024 * 1024, {
    min: 1024,
    doc: "Most that the scrubber reads per second, from all log directories together; a read counts as at least 64 KiB",
  }),
};
