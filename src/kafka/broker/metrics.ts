import type { Clock } from "../../host/clock.ts";
import type { Scheduler } from "../../host/scheduler/scheduler.ts";
import { family, labels, single, summary, type Family, type Histogram, type Sample } from "../../lib/metrics.ts";
import type { ControllerContext, ControllerPartition } from "../controller/context.ts";
import type { Controller } from "../controller/controller.ts";
import type { GroupCoordinator } from "../coordinators/group/group-coordinator.ts";
import { cleanerFamilies } from "../log/cleaner/metrics.ts";
import type { LogManager } from "../log/manager/log-manager.ts";
import type { LogLatencies } from "../log/log-latencies.ts";
import { scrubberFamilies } from "../log/scrubber/metrics.ts";
import type { ApiMetrics, RequestMetrics } from "../network/request-metrics.ts";
import type { Partition } from "../replication/partition.ts";
import type { ReplicaManager } from "../replication/replica-manager.ts";
import type { InSyncMin } from "../replication/produce.ts";
import type { TopicTraffic } from "../replication/traffic.ts";
import { brokersWithFaults } from "../znodes/demotion-policy.ts";
import { isBeingReassigned } from "../znodes/topic.ts";
import { GrowthRanking, largest } from "./compact-metrics.ts";

/** The components that a broker's metrics are read from. */
export interface BrokerSources {
  readonly clock: Clock;
  readonly requests: RequestMetrics;
  readonly replicas: Pick<ReplicaManager, "partitions" | "offlineCount" | "traffic" | "repairs">;
  readonly inSyncMin: InSyncMin;
  readonly logLatencies: LogLatencies;
  readonly logs: Pick<LogManager, "cleaner" | "directories" | "maintenance" | "oldestUnsyncedMs" | "setAside">;
  readonly offlineLogDirectories: () => number;
  readonly controller: Pick<Controller, "active" | "context" | "uncleanElections" | "brokerChangeMs" | "queuedEvents">;
  readonly groups: Pick<GroupCoordinator, "core">;
  readonly scheduler: Scheduler;
  /** By listener. */
  readonly connections: () => Iterable<readonly [listener: string, count: number]>;
  /** KafkaServer's BrokerState: 3 running, 6 in controlled shutdown, 7 shutting down. */
  readonly state: () => number;
  /** odradek.metrics.compact */
  readonly isCompact: boolean;
}

/** The percentiles of Kafka's histograms, as the exporter's rules write them. */
export const QUANTILES = ["0.50", "0.75", "0.95", "0.98", "0.99", "0.999"];

const TOPIC_COUNTERS: readonly (readonly [name: string, field: keyof TopicTraffic, help: string])[] = [
  ["messagesin", "messagesIn", "Records appended by producers"],
  ["bytesin", "bytesIn", "Bytes appended by producers"],
  ["bytesout", "bytesOut", "Bytes sent to consumers"],
  ["bytesrejected", "bytesRejected", "Bytes of batches rejected as too large"],
  ["totalproducerequests", "produceRequests", "Produce requests, counted per partition"],
  ["failedproducerequests", "produceFailures", "Failed produce requests, counted per partition"],
  ["totalfetchrequests", "fetchRequests", "Consumer fetch requests, counted per partition"],
  ["failedfetchrequests", "fetchFailures", "Failed consumer fetch requests, counted per partition"],
  ["producemessageconversions", "produceConversions", "Produced records converted from format 0 or 1"],
  ["fetchmessageconversions", "fetchConversions", "Fetched records converted to format 0 or 1"],
];

const REQUEST_TIMES: readonly (readonly [
  name: string,
  part: Exclude<keyof ApiMetrics, "requests" | "record" | "outcomes">,
  help: string,
])[] = [
  ["totaltimems", "total", "Time from a request's arrival until its response is passed to the socket, in ms"],
  ["requestqueuetimems", "queue", "Time a request waits behind earlier requests on its connection, in ms"],
  ["localtimems", "local", "Time to decode a request and run its handler up to the first wait, in ms"],
  ["remotetimems", "remote", "Time a handler waits for other brokers, new records or the disk, in ms"],
  ["responsequeuetimems", "responseQueue", "Time a response waits behind earlier responses, in ms"],
  ["responsesendtimems", "responseSend", "Time to encode a response and pass it to the socket, in ms"],
];

const GROUP_STATES = [
  ["numgroupspreparingrebalance", "PreparingRebalance"],
  ["numgroupscompletingrebalance", "CompletingRebalance"],
  ["numgroupsstable", "Stable"],
  ["numgroupsempty", "Empty"],
  ["numgroupsdead", "Dead"],
] as const;

/**
 * A broker's metrics, under the names that Prometheus' JMX exporter gives to Kafka's MBeans and that common Kafka
 * dashboards query. Metrics that Kafka does not have start with `odradek_`. Quantiles cover the last one to two
 * minutes; Kafka's are weighted towards the last five.
 * Sources: for the MBeans, KafkaMetricsGroup and its users in 2.7.1 (BrokerTopicStats, RequestMetrics, ReplicaManager,
 * KafkaController, Partition, Log, LogFlushStats, GroupMetadataManager); for the naming rules,
 * example_configs/kafka-2_0_0.yml of prometheus/jmx_exporter and examples/metrics/kafka-metrics.yaml of
 * strimzi/strimzi-kafka-operator; for the selection, that project's strimzi-kafka.json.
 */
export function brokerFamilies(sources: BrokerSources): readonly Family[] {
  return [
    ...topicFamilies(sources),
    ...requestFamilies(sources),
    ...replicaFamilies(sources),
    ...partitionFamilies(sources),
    ...logFamilies(sources),
    single(
      "gauge",
      "odradek_set_aside_logs",
      "Logs and ends of logs that are not served and wait for an operator",
      () => sources.logs.setAside.length,
    ),
    single("gauge", "odradek_set_aside_bytes", "Size of the records that are set aside", () =>
      sources.logs.setAside.reduce((sum, entry) => sum + entry.sizeBytes, 0),
    ),
    single(
      "gauge",
      "odradek_oldest_unsynced_write_seconds",
      "Age of the oldest write that a power cut could take; 0 if all logs are synced",
      () => sources.logs.oldestUnsyncedMs / 1000,
    ),
    ...cleanerFamilies(sources.logs, sources.clock),
    ...scrubberFamilies(sources.logs.maintenance.scrubber, sources.clock),
    ...controllerFamilies(sources),
    ...serverFamilies(sources),
  ];
}

/** Each family has the total over all topics, without a label, and then one sample per topic. */
function topicFamilies({ replicas: { traffic }, isCompact, clock }: BrokerSources): Family[] {
  const ranking = new GrowthRanking<readonly [string, TopicTraffic]>(clock, ([topic]) => topic);
  const topicsFor = (field: keyof TopicTraffic): Iterable<readonly [string, TopicTraffic]> => {
    if (!isCompact) return traffic.topics;
    return field === "messagesIn" ? ranking.fastest([...traffic.topics], ([, counted]) => counted.messagesIn) : [];
  };
  const perTopic = TOPIC_COUNTERS.map(([name, field, help]) =>
    family("counter", `kafka_server_brokertopicmetrics_${name}_total`, help, function* () {
      yield ["", traffic.all[field]];
      for (const [topic, counted] of topicsFor(field)) yield [labels({ topic }), counted[field]];
    }),
  );
  return [
    ...perTopic,
    single(
      "counter",
      "kafka_server_brokertopicmetrics_replicationbytesin_total",
      "Bytes fetched from leaders",
      () => traffic.replicationBytesIn,
    ),
    single(
      "counter",
      "kafka_server_brokertopicmetrics_replicationbytesout_total",
      "Bytes sent to followers",
      () => traffic.replicationBytesOut,
    ),
  ];
}

function requestFamilies({ requests, clock }: BrokerSources): Family[] {
  const options = { nowMs: () => clock.monotonicMs(), quantiles: QUANTILES };
  const times = REQUEST_TIMES.map(([name, part, help]) =>
    summary(`kafka_network_requestmetrics_${name}`, help, options, function* () {
      for (const [request, metrics] of requests.byName) yield [labels({ request }), metrics[part]];
    }),
  );
  const count = family("counter", "kafka_network_requestmetrics_requests_total", "Requests completed", function* () {
    for (const [request, metrics] of requests.byName) {
      for (const [version, value] of metrics.requests.entries())
        if (value > 0) yield [labels({ request, version: String(version) }), value];
    }
  });
  return [count, ...times];
}

function replicaFamilies({ replicas, inSyncMin }: BrokerSources): Family[] {
  const { traffic } = replicas;
  const gauge = (name: string, help: string, test: (partition: Partition) => boolean): Family =>
    single("gauge", `kafka_server_replicamanager_${name}`, help, () => replicas.partitions.filter(test).length);
  return [
    gauge("partitioncount", "Partitions with a replica on this broker", () => true),
    gauge("leadercount", "Partitions that this broker leads", (partition) => partition.isLeader),
    gauge("underreplicatedpartitions", "Leader partitions with an out-of-sync replica", isUnderReplicated),
    gauge(
      "reassigningpartitions",
      "Leader partitions that are being reassigned",
      (partition) => partition.isLeader && partition.isReassigning,
    ),
    gauge(
      "underminisrpartitioncount",
      "Leader partitions with fewer in-sync replicas than min.insync.replicas",
      (partition) => partition.isLeader && partition.inSyncCount < inSyncMin(partition),
    ),
    gauge(
      "atminisrpartitioncount",
      "Leader partitions with exactly min.insync.replicas in-sync replicas",
      (partition) => partition.isLeader && partition.inSyncCount === inSyncMin(partition),
    ),
    single(
      "gauge",
      "kafka_server_replicamanager_offlinereplicacount",
      "Replicas that are offline after a disk failure",
      () => replicas.offlineCount,
    ),
    single(
      "gauge",
      "odradek_damaged_replicas",
      "Replicas that are out of service until their logs are repaired",
      () => replicas.repairs.size,
    ),
    single(
      "counter",
      "odradek_repair_losses_total",
      "Repairs that gave up records after damage or a power cut, and partitions whose last in-sync replica was lost",
      () => replicas.repairs.counts.losses,
    ),
    single(
      "counter",
      "odradek_repair_bytes_total",
      "Bytes that repairs have read from the disks and from other replicas",
      () => replicas.repairs.counts.bytes,
    ),
    single(
      "gauge",
      "odradek_undecided_replicas",
      "Replicas with a transaction whose outcome an operator must decide",
      () => replicas.partitions.filter(({ log }) => log.undecided.length > 0).length,
    ),
    single("counter", "kafka_server_replicamanager_isrexpands_total", "ISR expansions", () => traffic.isrExpands),
    single("counter", "kafka_server_replicamanager_isrshrinks_total", "ISR shrinks", () => traffic.isrShrinks),
    single(
      "counter",
      "kafka_server_replicamanager_failedisrupdates_total",
      "ISR changes that the controller rejected",
      () => traffic.isrFailures,
    ),
  ];
}

/** A replica that is still being added does not count as missing. */
function isUnderReplicated(partition: Partition): boolean {
  return partition.isLeader && partition.inSyncCount < partition.replicationFactor;
}

function partitionFamilies({ replicas, inSyncMin, isCompact }: BrokerSources): Family[] {
  const samplesOf = function* (
    partitions: readonly Partition[],
    read: (partition: Partition) => number,
  ): Generator<Sample> {
    for (const partition of partitions)
      yield [labels({ partition: partition.partition, topic: partition.topic }), read(partition)];
  };
  const perPartition = (name: string, help: string, read: (partition: Partition) => number): Family =>
    family("gauge", name, help, () => samplesOf(isCompact ? [] : replicas.partitions, read));
  const ranked = (name: string, help: string, read: (partition: Partition) => number): Family =>
    family("gauge", name, help, () =>
      samplesOf(isCompact ? largest(replicas.partitions, read) : replicas.partitions, read),
    );
  return [
    perPartition(
      "kafka_cluster_partition_replicascount",
      "Replicas of the partition; 0 unless this broker leads it",
      ({ replicaCount }) => replicaCount,
    ),
    perPartition(
      "kafka_cluster_partition_insyncreplicascount",
      "In-sync replicas of the partition; 0 unless this broker leads it",
      ({ inSyncCount }) => inSyncCount,
    ),
    ranked(
      "kafka_cluster_partition_underreplicated",
      "1 if this broker leads the partition and a replica is out of sync",
      (partition) => Number(isUnderReplicated(partition)),
    ),
    ranked(
      "kafka_cluster_partition_underminisr",
      "1 if this broker leads the partition and its ISR is smaller than min.insync.replicas",
      (partition) => Number(partition.isLeader && partition.inSyncCount < inSyncMin(partition)),
    ),
    perPartition(
      "kafka_cluster_partition_atminisr",
      "1 if this broker leads the partition and its ISR size equals min.insync.replicas",
      (partition) => Number(partition.isLeader && partition.inSyncCount === inSyncMin(partition)),
    ),
    perPartition(
      "kafka_cluster_partition_laststableoffsetlag",
      "High watermark minus last stable offset",
      (partition) => partition.boundOf("highWatermark") - partition.boundOf("lastStableOffset"),
    ),
    ranked("kafka_log_log_size", "Bytes of a partition's segments", ({ log }) => log.sizeBytes),
    perPartition("kafka_log_log_numlogsegments", "Segments of a partition", ({ log }) => log.segments.length),
    perPartition("kafka_log_log_logstartoffset", "Log start offset of a partition", ({ log }) => log.startOffset),
    perPartition("kafka_log_log_logendoffset", "Log end offset of a partition", ({ log }) => log.recordsEnd),
  ];
}

/** In ms like the underlying histograms, although Prometheus prefers seconds. */
function logFamilies({ logLatencies, clock, logs, offlineLogDirectories }: BrokerSources): Family[] {
  const flushes: readonly (readonly [string, Histogram])[] = [["", logLatencies.flushed]];
  const options = { nowMs: () => clock.monotonicMs(), quantiles: QUANTILES };
  return [
    summary(
      "kafka_log_logflushstats_logflushrateandtimems",
      "Time to flush one log to disk, in ms",
      options,
      () => flushes,
    ),
    summary(
      "odradek_log_write_ms",
      "Time to write batches to the page cache, in ms: blocking the event loop (now) or in the background (gathered)",
      options,
      () => [
        [labels({ kind: "now" }), logLatencies.written],
        [labels({ kind: "gathered" }), logLatencies.writtenAsync],
      ],
    ),
    single(
      "gauge",
      "kafka_log_logmanager_offlinelogdirectorycount",
      "Log directories that failed",
      offlineLogDirectories,
    ),
    family(
      "gauge",
      "odradek_log_directory_full",
      "1 while a log directory refuses produce requests for lack of space",
      () => logs.directories.map(({ path, reserve }): Sample => [labels({ directory: path }), Number(reserve.isFull)]),
    ),
  ];
}

function controllerFamilies({ controller, clock }: BrokerSources): Family[] {
  const gauge = (name: string, help: string, read: (context: ControllerContext) => number): Family =>
    single("gauge", `kafka_controller_kafkacontroller_${name}`, help, () => read(controller.context));
  return [
    single(
      "gauge",
      "kafka_controller_kafkacontroller_activecontrollercount",
      "1 if this broker is the controller",
      () => Number(controller.active),
    ),
    single(
      "gauge",
      "odradek_demoted_brokers",
      "Brokers that give up the roles that they cannot serve, because of a cut link, or a stalled or full disk",
      () => brokersWithFaults(controller.context.faults).length,
    ),
    single(
      "counter",
      "kafka_controller_controllerstats_uncleanleaderelections_total",
      "Elections of a replica outside the ISR that this broker has held as the controller",
      () => controller.uncleanElections.total,
    ),
    summary(
      "kafka_controller_controllerstats_leaderelectionrateandtimems",
      "Time for the controller to handle brokers that join or leave, with their elections, in ms",
      { nowMs: () => clock.monotonicMs(), quantiles: QUANTILES },
      () => [["", controller.brokerChangeMs]],
    ),
    single(
      "gauge",
      "kafka_controller_controllereventmanager_eventqueuesize",
      "Events that wait for the controller",
      () => controller.queuedEvents,
    ),
    gauge("offlinepartitionscount", "Partitions without a leader; 0 unless this broker is the controller", (context) =>
      countUndeleted(context, (partition) => partition.state === "offline"),
    ),
    gauge(
      "preferredreplicaimbalancecount",
      "Partitions not led by their preferred replica; 0 unless this broker is the controller",
      (context) =>
        countUndeleted(
          context,
          ({ leadership, assignment }) =>
            leadership !== undefined &&
            leadership.leader !== assignment.replicas[0] &&
            // While a partition moves, its preferred replica may not be able to lead yet.
            (!isBeingReassigned(assignment) || leadership.isr.includes(assignment.replicas[0] ?? -1)),
        ),
    ),
    gauge(
      "globaltopiccount",
      "Topics of the cluster; 0 unless this broker is the controller",
      ({ topics }) => topics.size,
    ),
    gauge(
      "globalpartitioncount",
      "Partitions of the cluster; 0 unless this broker is the controller",
      (context) => context.partitionsWhere(() => true).length,
    ),
    gauge(
      "topicstodeletecount",
      "Topics that are being deleted; 0 unless this broker is the controller",
      ({ deletionQueued }) => deletionQueued.size,
    ),
    gauge(
      "topicsineligibletodeletecount",
      "Topics whose deletion is blocked",
      ({ deletionIneligible }) => deletionIneligible.size,
    ),
  ];
}

/** Counts the matching partitions of topics that are not being deleted. */
function countUndeleted(context: ControllerContext, test: (partition: ControllerPartition) => boolean): number {
  return context.partitionsWhere((partition) => !context.deletionQueued.has(partition.topic) && test(partition)).length;
}

/** The idle ratios of Kafka's thread pools are not here: the process metrics derive them from the event loop. */
function serverFamilies({ groups, scheduler, connections, state }: BrokerSources): Family[] {
  let byState = new Map<string, number>();
  let offsets = 0;
  const prepare = async (): Promise<void> => {
    const counts = new Map<string, number>();
    let offsetCount = 0;
    await scheduler.background().forEach(groups.core.groups(), (group) => {
      offsetCount += group.offsets.size;
      const { state: name } = group;
      counts.set(name, (counts.get(name) ?? 0) + 1);
    });
    byState = counts;
    offsets = offsetCount;
  };
  return [
    single(
      "gauge",
      "kafka_server_kafkaserver_brokerstate",
      "Broker state: 3 running, 6 in controlled shutdown, 7 shutting down",
      state,
    ),
    family(
      "gauge",
      "kafka_server_socket_server_metrics_connection_count",
      "Open connections of a listener",
      function* () {
        for (const [listener, count] of connections()) yield [labels({ listener, networkProcessor: "0" }), count];
      },
    ),
    {
      prepare,
      ...single(
        "gauge",
        "kafka_coordinator_group_groupmetadatamanager_numgroups",
        "Groups that this broker coordinates",
        () => [...byState.values()].reduce((sum, count) => sum + count, 0),
      ),
    },
    single(
      "gauge",
      "kafka_coordinator_group_groupmetadatamanager_numoffsets",
      "Committed offsets of the groups that this broker coordinates",
      () => offsets,
    ),
    ...GROUP_STATES.map(([name, of]) =>
      single(
        "gauge",
        `kafka_coordinator_group_groupmetadatamanager_${name}`,
        `Groups in the state ${of}`,
        () => byState.get(of) ?? 0,
      ),
    ),
  ];
}
