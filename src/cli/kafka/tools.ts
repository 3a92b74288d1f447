import process from "node:process";
import { toolHost } from "../../host/real/tool-host.ts";
import { formatted, joined, type Printable } from "../../lib/text/printable.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { processIo } from "../io/process-io.ts";
import { withToolIo } from "../io/tool-process.ts";
import type { ScriptRun } from "./script.ts";

export interface Tool {
  /** The tool's script is kafka-NAME.sh. Undefined if it has none. */
  readonly name: string | undefined;
  /** Its classes in Apache Kafka 2.7.1 and later. */
  readonly classes: readonly string[];
  /** Runs the tool on this process's streams, and sets the exit code. */
  readonly run: (argv: readonly string[]) => Promise<void>;
}

type Load<Io> = () => Promise<ScriptRun<Io>>;

/** Sets the exit code instead of exiting, so that all output is flushed first. */
function admin(load: Load<AdminIo>): Tool["run"] {
  return async (argv) => {
    process.exitCode = await (await load())(argv, { ...processIo(), host: toolHost() });
  };
}

/** Exits explicitly, so that an open stdin can't keep the process alive. */
function streaming(load: Load<ToolIo>): Tool["run"] {
  return async (argv) => process.exit(await withToolIo(async (io) => (await load())(argv, io)));
}

/** Each tool is loaded on demand, so that the others add nothing to its start-up time. */
export const TOOLS: readonly Tool[] = [
  {
    name: "acls",
    classes: ["kafka.admin.AclCommand"],
    run: admin(async () => (await import("./acls.ts")).kafkaAcls),
  },
  {
    name: "broker-api-versions",
    classes: ["kafka.admin.BrokerApiVersionsCommand"],
    run: admin(async () => (await import("./broker-api-versions.ts")).kafkaBrokerApiVersions),
  },
  {
    name: "configs",
    classes: ["kafka.admin.ConfigCommand"],
    run: admin(async () => (await import("./configs.ts")).kafkaConfigs),
  },
  {
    name: "console-consumer",
    classes: ["kafka.tools.ConsoleConsumer", "org.apache.kafka.tools.consumer.ConsoleConsumer"],
    run: streaming(async () => (await import("./console-consumer.ts")).consoleConsumer),
  },
  {
    name: "console-producer",
    classes: ["kafka.tools.ConsoleProducer"],
    run: streaming(async () => (await import("./console-producer.ts")).consoleProducer),
  },
  {
    name: "console-share-consumer",
    classes: ["org.apache.kafka.tools.consumer.ConsoleShareConsumer"],
    run: streaming(async () => (await import("./console-share-consumer.ts")).consoleShareConsumer),
  },
  {
    name: "consumer-groups",
    classes: ["kafka.admin.ConsumerGroupCommand", "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"],
    run: admin(async () => (await import("./consumer-groups.ts")).kafkaConsumerGroups),
  },
  {
    name: "consumer-perf-test",
    classes: ["kafka.tools.ConsumerPerformance", "org.apache.kafka.tools.ConsumerPerformance"],
    run: streaming(async () => (await import("./consumer-perf-test.ts")).consumerPerfTest),
  },
  {
    name: "delete-records",
    classes: ["kafka.admin.DeleteRecordsCommand", "org.apache.kafka.tools.DeleteRecordsCommand"],
    run: admin(async () => (await import("./delete-records.ts")).kafkaDeleteRecords),
  },
  {
    name: "dump-log",
    classes: ["kafka.tools.DumpLogSegments"],
    run: streaming(async () => (await import("./dump-log.ts")).dumpLog),
  },
  {
    name: "get-offsets",
    classes: ["org.apache.kafka.tools.GetOffsetShell"],
    run: admin(async () => (await import("./get-offsets.ts")).kafkaGetOffsets),
  },
  {
    name: undefined,
    classes: ["kafka.tools.GetOffsetShell"],
    run: admin(async () => (await import("./get-offsets.ts")).getOffsetShell),
  },
  {
    name: "leader-election",
    classes: ["kafka.admin.LeaderElectionCommand", "org.apache.kafka.tools.LeaderElectionCommand"],
    run: admin(async () => (await import("./leader-election.ts")).kafkaLeaderElection),
  },
  {
    name: "log-dirs",
    classes: ["kafka.admin.LogDirsCommand", "org.apache.kafka.tools.LogDirsCommand"],
    run: admin(async () => (await import("./log-dirs.ts")).kafkaLogDirs),
  },
  {
    name: "producer-perf-test",
    classes: ["org.apache.kafka.tools.ProducerPerformance"],
    run: streaming(async () => (await import("./producer-perf-test.ts")).producerPerfTest),
  },
  {
    name: "reassign-partitions",
    classes: ["kafka.admin.ReassignPartitionsCommand", "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"],
    run: admin(async () => (await import("./reassign-partitions.ts")).kafkaReassignPartitions),
  },
  {
    name: "share-groups",
    classes: ["org.apache.kafka.tools.consumer.group.ShareGroupCommand"],
    run: admin(async () => (await import("./share-groups.ts")).kafkaShareGroups),
  },
  {
    name: "topics",
    classes: ["kafka.admin.TopicCommand", "org.apache.kafka.tools.TopicCommand"],
    run: admin(async () => (await import("./topics.ts")).kafkaTopics),
  },
  {
    name: "transactions",
    classes: ["org.apache.kafka.tools.TransactionsCommand"],
    run: admin(async () => (await import("./transactions.ts")).kafkaTransactions),
  },
  {
    name: undefined,
    classes: ["org.apache.kafka.tools.ClusterTool"],
    run: admin(async () => (await import("../container/kraft-tools.ts")).kafkaCluster),
  },
  {
    name: undefined,
    classes: ["org.apache.kafka.tools.MetadataQuorumCommand"],
    run: admin(async () => (await import("../container/kraft-tools.ts")).kafkaMetadataQuorum),
  },
];

/** The classes that kafka-run-class.sh passes to other programs. */
const OTHER_CLASSES = [
  "kafka.Kafka",
  "org.apache.zookeeper.server.quorum.QuorumPeerMain",
  "org.apache.zookeeper.ZooKeeperMain",
];

export function toolNamed(nameOrClass: string): Tool | undefined {
  return TOOLS.find(({ name, classes }) => name === nameOrClass || classes.includes(nameOrClass));
}

export function unknownClassMessage(name: string): Printable {
  const known = [...OTHER_CLASSES, ...TOOLS.flatMap(({ classes }) => classes)].toSorted();
  return formatted`kafka-run-class.sh: can't run ${name}, because Odradek has no JVM. Run it from Apache Kafka's \
distribution, or use one of the classes that Odradek replaces:\n  ${joined(known, "\n  ")}`;
}
