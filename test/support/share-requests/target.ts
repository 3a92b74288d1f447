import { setTimeout as sleep } from "node:timers/promises";
import { realHost } from "../../../src/host/real/host.ts";
import { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { JVM_MS_MAX, startNewestKafka } from "../apache/newest-kafka.ts";
import { temporaryDirectory } from "../harness/processes.ts";
import { SimulatedBrokers } from "../simulated/simulated-brokers.ts";

/** One broker, ours or Apache's. */
export interface Target {
  connect(): Promise<BrokerConnection>;
  /** Lets the broker run until the work is done. */
  settle<T>(work: Promise<T>): Promise<T>;
  wait(ms: number): Promise<unknown>;
}

const SETTINGS = {
  "auto.create.topics.enable": false,
  // The records have old timestamps. A marker would start a new segment, and Apache's fetches end with a segment.
  "log.roll.ms": Number.MAX_SAFE_INTEGER,
  "log.retention.ms": -1,
  "offsets.topic.replication.factor": 1,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
  "group.initial.rebalance.delay.ms": 0,
  "group.share.assignment.interval.ms": 0,
  "group.share.assignor.offload.enable": false,
  "group.share.max.size": 4,
  "group.share.min.record.lock.duration.ms": 1000,
  // On a busy machine, nothing may expire unless a sequence asks for it.
  "group.share.record.lock.duration.ms": 600_000,
  "group.share.max.record.lock.duration.ms": 600_000,
  "group.share.session.timeout.ms": 600_000,
  "group.share.max.session.timeout.ms": 600_000,
};

export async function startOurTarget(): Promise<Target> {
  const lines = Object.entries(SETTINGS).map((entry) => entry.join("="));
  const brokers = await SimulatedBrokers.start(1, lines);
  return {
    connect: () => brokers.connect(1),
    settle: (work) => brokers.world.settle(work),
    wait: (forMs) => brokers.world.run({ forMs }),
  };
}

export async function startApacheTarget(classPath: string): Promise<Target & { stop(): Promise<void> }> {
  const directory = temporaryDirectory();
  const { bootstrap, server } = await startNewestKafka(classPath, directory.path, {
    ...SETTINGS,
    "share.coordinator.state.topic.num.partitions": 1,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
  });
  const host = realHost({ logLevel: "silent" });
  const address = { host: "127.0.0.1", port: Number(bootstrap.split(":")[1]) };
  const options = { ...address, clientId: "test", connectTimeoutMs: JVM_MS_MAX, requestTimeoutMs: JVM_MS_MAX };
  return {
    connect: () => BrokerConnection.connect(host, options),
    settle: (work) => work,
    wait: sleep,
    stop: async () => {
      await server.stop("SIGKILL");
      directory.remove();
    },
  };
}
