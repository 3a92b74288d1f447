import { mavenClassPath } from "../../test/support/apache/apache-kafka.ts";
import { JAVA } from "../../test/support/apache/jvm.ts";
import { writeProperties } from "../../test/support/apache/newest-kafka.ts";
import type { Site } from "../../test/support/clusters/site.ts";
import type { ServerProcess } from "../../test/support/harness/processes.ts";
import type { Cgroups } from "../../test/support/large/cgroups.ts";

export const COPIERS = ["odradek", "mirror-maker"] as const;
export type Copier = (typeof COPIERS)[number];

/** The interval and the limits are only for Odradek's follower. */
export interface CopierPlan {
  readonly copier: Copier;
  readonly intervalSeconds: number;
  readonly limits: Cgroups;
}

export const INTERVAL_SECONDS_DEFAULT = 5;

const VERSION = "4.3.1";
export const HEADINGS: Readonly<Record<Copier, string>> = {
  odradek: "Odradek's standby",
  "mirror-maker": `MirrorMaker 2 (${VERSION})`,
};

/** The heap and the collector that connect-mirror-maker.sh chooses. */
const JVM_OPTIONS = ["-Xms256M", "-Xmx2G", "-XX:+UseG1GC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"];
const INTERNAL_TOPICS = [
  "checkpoints.topic",
  "heartbeats.topic",
  "offset-syncs.topic",
  "offset.storage",
  "status.storage",
  "config.storage",
];

const SETTINGS = {
  clusters: "a,b",
  "a->b.enabled": true,
  "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
  "replication.factor": 1,
  ...Object.fromEntries(INTERNAL_TOPICS.map((name) => [`${name}.replication.factor`, 1])),
  "emit.heartbeats.enabled": false,
  "sync.topic.acls.enabled": false,
  "sync.group.offsets.enabled": true,
  "a.consumer.isolation.level": "read_committed",
  "tasks.max": 2,
  // The default buffer would let only 64 KiB cross the link in a round trip.
  "a.consumer.receive.buffer.bytes": -1,
  "b.producer.batch.size": 131_072,
  // Room for a batch for each of 1,000 partitions.
  "b.producer.buffer.memory": 134_217_728,
  // The benchmark pauses the process while it writes a backlog.
  "b.session.timeout.ms": 30_000,
};

/** Starts the process that copies, at the standby's site. */
export async function startCopier(
  { copier, intervalSeconds, limits }: CopierPlan,
  source: Site,
  standby: Site,
): Promise<ServerProcess> {
  if (copier === "odradek")
    return standby.follow([...source.asSource, "--interval", `${intervalSeconds}s`], limits.prefix);
  const classPath = await mavenClassPath(`connect-mirror-${VERSION}`, [`org.apache.kafka:connect-mirror:${VERSION}`]);
  if (classPath === undefined) throw new Error("MirrorMaker 2 needs Java, Maven and access to Maven Central");
  const file = writeProperties(standby.path("mirror-maker.properties"), {
    ...SETTINGS,
    "a.bootstrap.servers": source.bootstrap,
    "b.bootstrap.servers": standby.bootstrap,
  });
  return standby.spawn([JAVA, ...JVM_OPTIONS, "-cp", classPath, "org.apache.kafka.connect.mirror.MirrorMaker", file]);
}
